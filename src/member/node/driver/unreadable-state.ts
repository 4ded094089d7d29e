import { type EngineError, isEngineError } from "../../../base/errors.ts";
import { PageFailure } from "../../../raft/ports/page-store.ts";

/**
 * Whether a read of the state threw because a page has failed, which the state has reported, or
 * because the page files are closed. Background work must not let such an error escape.
 */
export function isUnreadableState(error: unknown): error is EngineError {
  return error instanceof PageFailure || isEngineError(error, "CLOSED");
}
