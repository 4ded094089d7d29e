import type { EngineErrorCode } from "../../base/errors.ts";
import { CALL_STATUS } from "../../wire/rpc/call-status.ts";
import type { CallEnd, ReceivedHeaders } from "../../wire/rpc/call-types.ts";
import type { TransportFailure } from "./client-transport.ts";
import { describeEnd, httpStatusOf } from "./describe-end.ts";
import {
  CODE_TRAILER,
  engineCodeOfSessionNumber,
  LEADER_TRAILER,
  parseLeaderTrailer,
  RETRY_AFTER_TRAILER,
} from "./wire-errors.ts";

/**
 * Statuses that guarantee the call was not executed. Any other status, especially UNAVAILABLE and
 * INTERNAL, can also result from a connection lost mid-call.
 */
const REFUSALS: ReadonlyMap<number, EngineErrorCode> = new Map<number, EngineErrorCode>([
  [CALL_STATUS.INVALID_ARGUMENT, "INVALID_REQUEST"],
  [CALL_STATUS.FAILED_PRECONDITION, "NOT_LEADER"],
  [CALL_STATUS.PERMISSION_DENIED, "CLUSTER_UNAVAILABLE"],
  [CALL_STATUS.UNAUTHENTICATED, "INVALID_REQUEST"],
  [CALL_STATUS.UNIMPLEMENTED, "UNIMPLEMENTED"],
]);

/**
 * Derives a call's outcome from its status and trailers. Also accepts gRPC library errors. Pass
 * `requestBytes` for a unary call to distinguish an oversized request from an oversized response;
 * in the latter case the call has already been executed.
 * @internal
 */
export function failureOfStatus(
  address: string,
  error: CallEnd,
  requestBytes?: number,
): TransportFailure {
  const message = describeEnd(address, error);
  // Either our deadline or the peer's has passed. The peer also sends this status for any write
  // with an unknown outcome.
  if (error.code === CALL_STATUS.DEADLINE_EXCEEDED) return { kind: "deadline", message };
  const code =
    engineCodeOfSessionNumber(numberOf(error.metadata, CODE_TRAILER)) ??
    REFUSALS.get(error.code) ??
    proxyRefusalOf(error, requestBytes);
  if (code === undefined) {
    const tooLarge = tooLargeOf(error, requestBytes);
    if (tooLarge === undefined) return { kind: "lost", message };
    return { kind: "refused", code: "INVALID_REQUEST", message: `${message}; ${tooLarge}` };
  }
  const retryAfterMs = numberOf(error.metadata, RETRY_AFTER_TRAILER);
  return {
    kind: "refused",
    message,
    code,
    leader: parseLeaderTrailer(textOf(error.metadata, LEADER_TRAILER)),
    retryAfterMs: Number.isFinite(retryAfterMs) ? retryAfterMs : undefined,
  };
}

/**
 * A proxy returns 413 and 429 before it has forwarded the whole request, so a call with one message
 * had no effect. Earlier messages of a stream may have arrived. 502, 503 and 504 prove nothing: a
 * proxy also returns them when the node fails after it has received the request.
 */
function proxyRefusalOf(end: CallEnd, requestBytes?: number): EngineErrorCode | undefined {
  if (requestBytes === undefined) return undefined;
  const status = httpStatusOf(end);
  if (status === 413) return "INVALID_REQUEST";
  return status === 429 ? "RATE_LIMITED" : undefined;
}

/**
 * Detects an oversized request. A node that is out of capacity adds a d-engine error code to
 * RESOURCE_EXHAUSTED. Without that code, the status means either an oversized message or a
 * connection reset for excessive load; a reset leaves the outcome unknown.
 */
function tooLargeOf({ code, details }: CallEnd, requestBytes?: number): string | undefined {
  // The Rust gRPC library uses OUT_OF_RANGE.
  if (code !== CALL_STATUS.RESOURCE_EXHAUSTED && code !== CALL_STATUS.OUT_OF_RANGE)
    return undefined;
  const found = TOO_LARGE.exec(details);
  if (found === null) return undefined;
  if (requestBytes !== undefined && Number(found[1]) !== requestBytes) return undefined;
  return "send a smaller request, or raise requestBytesMax on all members";
}

/** Matches the size errors of the Node.js and Rust gRPC libraries, except Rust's send error. */
const TOO_LARGE = /(?:larger than max \(|(?<!encoded message )length too large: found )(\d+)/;

function numberOf(trailers: ReceivedHeaders | undefined, name: string): number {
  const text = textOf(trailers, name);
  return /^\d{1,9}$/.test(text) ? Number(text) : Number.NaN;
}

function textOf(trailers: ReceivedHeaders | undefined, name: string): string {
  const value = trailers?.get(name)[0];
  return typeof value === "string" ? value : ""; // none of our trailers are binary
}
