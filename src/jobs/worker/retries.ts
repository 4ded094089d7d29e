import { isEngineError } from "../../base/errors.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";

/** How often a user's writes that throw a transient error are tried again. */
export const WRITE_RETRIES_MAX = 5;

/** Whether to repeat a write of an attempt. `isInWrites` says that the user's function has thrown. */
export function isWorthRetrying(error: unknown, { isInWrites }: { isInWrites: boolean }): boolean {
  // Waiting for a full queue would take up a slot that the queue needs in order to drain.
  if (isEngineError(error, "RATE_LIMITED") && error.message.includes("jobsMax")) return false;
  if (isEngineError(error, "WAIT_TIMEOUT")) return !isInWrites;
  return isPassing(error) || isEngineError(error, "SESSION_EXPIRED");
}
