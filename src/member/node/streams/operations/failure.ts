import { ENGINE_ERRORS, EngineError, isEngineError } from "../../../../base/errors.ts";
import { sessionNumberOf } from "../../../../client/protocol/wire-errors.ts";
import type { SessionFailure } from "../../../../wire/codec/session-message.ts";

/**
 * Converts an error to an operation stream failure. As with `ClientResponse`, a write with an
 * unknown outcome never gets a code that suggests it had no effect. Anything other than an
 * `EngineError` is a bug, and its details are hidden from the caller.
 */
export function failureOf(
  id: number,
  thrown: unknown,
  operation: "read" | "write",
): SessionFailure {
  const error = asAnswer(thrown, operation);
  const { leader, retryAfterMs } = error;
  return {
    kind: "failure",
    id,
    code: sessionNumberOf(error.code),
    message: error.message.replace(loneSurrogate, "\ufffd"),
    leaderId: leader?.leaderId ?? 0,
    leaderAddress: leader?.address ?? "",
    retryAfterMs: retryAfterMs === undefined ? undefined : Math.max(0, Math.ceil(retryAfterMs)),
  };
}

/** Lone surrogates cannot be encoded as UTF-8. */
const loneSurrogate = /\p{Surrogate}/gu;

function asAnswer(thrown: unknown, operation: "read" | "write"): EngineError {
  if (!isEngineError(thrown)) {
    const code = operation === "write" ? "OUTCOME_UNKNOWN" : "CLUSTER_UNAVAILABLE";
    return new EngineError(code, "internal error; see the node's log");
  }
  const hidden = thrown.outcome === "unknown" && ENGINE_ERRORS[thrown.code].outcome === "rejected";
  if (operation === "read" || !hidden) return thrown;
  return new EngineError("OUTCOME_UNKNOWN", thrown.message, { cause: thrown });
}
