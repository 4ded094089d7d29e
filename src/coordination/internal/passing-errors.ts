import { type EngineErrorCode, isEngineError } from "../../base/errors.ts";

/** Codes of transient errors, after which a retry may succeed. */
const transientCodes: ReadonlySet<EngineErrorCode> = new Set<EngineErrorCode>([
  "NOT_LEADER",
  "LEADER_CHANGED",
  "CLUSTER_UNAVAILABLE",
  "RATE_LIMITED",
  "DISK_FULL",
  "STORAGE_IO_ERROR",
  "CONNECTION_TIMEOUT",
  "OUTCOME_UNKNOWN",
  "PROPOSE_FAILED",
  "WATCH_BUFFER_OVERFLOW",
]);

/** Whether the error is unrelated to the request itself, so that a retry may succeed. */
export function isPassing(error: unknown): boolean {
  if (!isEngineError(error)) return false;
  // A write in doubt outlived its session. An engine opens a new one, and a user's own refuses the retry.
  if (error.code === "SESSION_EXPIRED") return error.outcome === "unknown";
  return transientCodes.has(error.code);
}

/** Whether the client lacks access. If it had access before, its token or role may just be changing. */
export function isAccessError(error: unknown): boolean {
  return isEngineError(error, "UNAUTHENTICATED") || isEngineError(error, "PERMISSION_DENIED");
}

/** Delay between attempts. Each attempt includes the client's own retries. */
export const REPEAT_PAUSE_MS = 100;
