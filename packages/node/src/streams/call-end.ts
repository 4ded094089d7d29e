import {
  CODE_TRAILER,
  formatLeaderTrailer,
  LEADER_TRAILER,
  RETRY_AFTER_TRAILER,
  sessionNumberOf,
  WIRE_ERRORS,
} from "@d-engine/client/internal";
import { type EngineError, isEngineError, type LeaderHint } from "@d-engine/core";
import { CALL_STATUS, type CallHeaders } from "@d-engine/rpc";
import { StatusError } from "./served-call.js";

/** How a call ends, as its caller is told. */
export interface ServedEnd {
  /** A number of `CALL_STATUS`. */
  readonly code: number;
  readonly details: string;
  readonly trailers: CallHeaders;
}

/**
 * How a thrown error ends a call. One that is no answer tells the caller nothing about us. `ownCodes`: each
 * code has a number, as on our own services (rule R20).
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

/** Errors may quote a request, and clients drop a response whose trailers exceed 8 KiB. */
const detailsLengthMax = 800;

/** Cuts the middle out of a long message, so that the advice at its end remains. */
function detailsOf({ message }: Error): string {
  if (message.length <= detailsLengthMax) return message;
  const half = detailsLengthMax / 2;
  const cut = `${message.slice(0, half)}...${message.slice(-half)}`;
  return cut.replace(/\p{Surrogate}/gu, "");
}

/** The trailers of an answer to a call that another node should have been asked. */
export function leaderTrailers(leader: LeaderHint | undefined): CallHeaders {
  return leader === undefined ? {} : { [LEADER_TRAILER]: formatLeaderTrailer(leader) };
}

function trailersOf({ code, leader, retryAfterMs }: EngineError, ownCodes: boolean): CallHeaders {
  // On the contract's services what is unknown is told by its status alone, whoever reads it (R20).
  const isHidden = code === "OUTCOME_UNKNOWN" && !ownCodes;
  return {
    ...leaderTrailers(leader),
    ...(isHidden ? {} : { [CODE_TRAILER]: String(sessionNumberOf(code)) }),
    ...(retryAfterMs === undefined
      ? {}
      : { [RETRY_AFTER_TRAILER]: String(Math.ceil(retryAfterMs)) }),
  };
}
