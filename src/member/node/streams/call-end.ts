import { type EngineError, isEngineError, type LeaderHint } from "../../../base/errors.ts";
import {
  CODE_TRAILER,
  formatLeaderTrailer,
  LEADER_TRAILER,
  RETRY_AFTER_TRAILER,
  sessionNumberOf,
  WIRE_ERRORS,
} from "../../../client/protocol/wire-errors.ts";
import { CALL_STATUS } from "../../../wire/rpc/call-status.ts";
import type { CallHeaders } from "../../../wire/rpc/call-types.ts";
import { StatusError } from "./served-call.ts";

/** The status and trailers that end a call. */
export interface ServedEnd {
  /** A `CALL_STATUS` value. */
  readonly code: number;
  readonly details: string;
  readonly trailers: CallHeaders;
}

/**
 * Maps a thrown error to a call status, hiding the details of unexpected errors. Set `ownCodes` for
 * our own services, whose trailers can carry every error code (rule: error-codes).
 */
export function endOf(error: unknown, ownCodes = false): ServedEnd {
  if (error instanceof StatusError) {
    return { code: CALL_STATUS[error.status], details: detailsOf(error), trailers: error.headers };
  }
  if (!isEngineError(error)) {
    const details = "internal error; see the node's log";
    return { code: CALL_STATUS.INTERNAL, details, trailers: {} };
  }
  const code = CALL_STATUS[WIRE_ERRORS[error.code].status];
  return { code, details: detailsOf(error), trailers: trailersOf(error, ownCodes) };
}

/** Maximum error message length. Clients drop a response whose trailers exceed 8 KiB. */
const detailsLengthMax = 800;

/** Cuts out the middle of a long message, so that the advice at its end is kept. */
function detailsOf({ message }: Error): string {
  if (message.length <= detailsLengthMax) return message;
  const half = detailsLengthMax / 2;
  const cut = `${message.slice(0, half)}...${message.slice(-half)}`;
  return cut.replace(/\p{Surrogate}/gu, "");
}

/** Builds the trailers that redirect a caller to the leader. */
export function leaderTrailers(leader: LeaderHint | undefined): CallHeaders {
  return leader === undefined ? {} : { [LEADER_TRAILER]: formatLeaderTrailer(leader) };
}

function trailersOf({ code, leader, retryAfterMs }: EngineError, ownCodes: boolean): CallHeaders {
  // The Rust d-engine's services report an unknown outcome by status alone (rule: error-codes).
  const isHidden = code === "OUTCOME_UNKNOWN" && !ownCodes;
  return {
    ...leaderTrailers(leader),
    ...(isHidden ? {} : { [CODE_TRAILER]: String(sessionNumberOf(code)) }),
    ...(retryAfterMs === undefined
      ? {}
      : { [RETRY_AFTER_TRAILER]: String(Math.ceil(retryAfterMs)) }),
  };
}
