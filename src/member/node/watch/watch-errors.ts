import { type EngineError, isEngineError } from "../../../base/errors.ts";

/**
 * Whether an error affects only one watch, and so is reported in a stream message. Any other error
 * concerns the node and ends the whole stream, so that the client retries later or elsewhere.
 */
export function concernsWatch(error: unknown): error is EngineError {
  return isEngineError(error) && perWatchCodes.has(error.code);
}

const perWatchCodes: ReadonlySet<string> = new Set([
  "COMPACTED",
  "INVALID_REQUEST",
  "PERMISSION_DENIED",
  "RATE_LIMITED",
  "WATCH_BUFFER_OVERFLOW",
]);
