import { type EngineError, type EngineErrorCode, isEngineError } from "../../base/errors.ts";
import { backoffMs } from "../../base/timing/backoff.ts";

/** Reads can always be retried; writes only if the last attempt definitely had no effect. */
export type OperationKind = "read" | "write";

export interface FailedAttempt {
  readonly operation: OperationKind;
  readonly error: EngineError;
  /** 1 for the first attempt. */
  readonly attempt: number;
  /** Milliseconds until the caller's deadline. */
  readonly remainingMs: number;
  /** Uniform in [0, 1). */
  readonly random: number;
}

export type RetryDecision =
  { readonly kind: "giveUp" } | { readonly kind: "retry"; readonly delayMs: number };

/** The backoff doubles from this value up to the maximum. Jitter shortens it by up to half. */
export const RETRY_PAUSE_FIRST_MS = 20;
export const RETRY_PAUSE_MAX_MS = 500;

/** The retry policy for each error code. */
const RETRYABLE: Readonly<Record<EngineErrorCode, "redirect" | "pause" | "readsOnly" | "never">> = {
  NOT_LEADER: "redirect",
  LEADER_CHANGED: "pause",
  CLUSTER_UNAVAILABLE: "pause",
  RATE_LIMITED: "pause",
  PROPOSE_FAILED: "pause",
  CONNECTION_TIMEOUT: "pause",
  STORAGE_IO_ERROR: "readsOnly",
  OUTCOME_UNKNOWN: "readsOnly",
  INVALID_REQUEST: "never",
  // An operator must free disk space, which takes longer than a caller would wait.
  DISK_FULL: "never",
  DATA_CORRUPTION: "never",
  STORAGE_PERMISSION_DENIED: "never",
  DATA_DIR_LOCKED: "never",
  DATA_DIR_LOST: "never",
  VERSION_MISMATCH: "never",
  INVALID_RESPONSE: "never",
  INVALID_ADDRESS: "never",
  CLOSED: "never",
  CHANGE_IN_PROGRESS: "never",
  VERSION_CONFLICT: "never",
  LEARNER_NOT_READY: "never",
  QUORUM_AT_RISK: "never",
  NODE_REMOVED: "never",
  NODE_REPLACED: "never",
  COMPACTED: "never",
  KEY_NOT_FOUND: "never",
  LEASE_NOT_FOUND: "never",
  LEASE_EXISTS: "never",
  SESSION_EXPIRED: "never",
  // The transport has already reauthenticated and retried.
  UNAUTHENTICATED: "never",
  PERMISSION_DENIED: "never",
  // Only watches get this error, and they resume automatically.
  WATCH_BUFFER_OVERFLOW: "never",
  // Raised by client-side coordination primitives such as locks, never by a node.
  LOCK_LOST: "never",
  WAIT_TIMEOUT: "never",
  UNIMPLEMENTED: "never",
};

/** Whether an idempotent request is worth retrying after this error. */
export function retriesAfter(code: EngineErrorCode): boolean {
  return (RETRYABLE[code] ?? "never") !== "never";
}

/**
 * Whether the store has as many keys as it may. The released code for that is `RATE_LIMITED`,
 * but as with `DISK_FULL`, waiting does not help.
 */
export function isStoreFull({ code, message }: EngineError): boolean {
  return code === "RATE_LIMITED" && message.includes("(keysMax = ");
}

/** Whether a write was refused because the store has no memory, disk space or keys left. @internal */
export function isFull(error: unknown): error is EngineError {
  if (!isEngineError(error) || error.outcome !== "rejected") return false;
  return error.code === "DISK_FULL" || isStoreFull(error);
}

/**
 * Decides whether to retry and after what delay. Never retries a write with an unknown outcome,
 * because it could be applied twice. Gives up if the delay would reach the deadline.
 */
export function decideRetry(failed: FailedAttempt): RetryDecision {
  const { error, operation } = failed;
  const class_ = RETRYABLE[error.code] ?? "never";
  if (class_ === "never" || isStoreFull(error)) return giveUp;
  if (operation === "write" && (class_ === "readsOnly" || error.outcome === "unknown")) {
    return giveUp;
  }
  const delayMs = pauseMs(failed, class_ === "redirect");
  return delayMs < failed.remainingMs ? { kind: "retry", delayMs } : giveUp;
}

const giveUp: RetryDecision = Object.freeze({ kind: "giveUp" });

function pauseMs({ error, attempt, random }: FailedAttempt, redirect: boolean): number {
  // Follow the first leader hint immediately, but back off before later ones. Otherwise two nodes
  // that each name the other as leader would cause a tight redirect loop.
  if (redirect && attempt === 1 && error.leader !== undefined && error.leader.address !== "") {
    return 0;
  }
  const policy = { firstMs: RETRY_PAUSE_FIRST_MS, maxMs: RETRY_PAUSE_MAX_MS };
  // Add jitter, so that callers rejected together do not all retry together.
  const askedMs = (error.retryAfterMs ?? 0) * (1 + random / 2);
  return Math.max(askedMs, backoffMs(policy, attempt - 1, random));
}
