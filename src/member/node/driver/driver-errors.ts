import {
  EngineError,
  type EngineErrorCode,
  isEngineError,
  type LeaderHint,
} from "../../../base/errors.ts";
import type { NodeId } from "../../../base/ids.ts";
import type { Refusal } from "../../../raft/effects.ts";

/** Converts a refusal from the core into the error that the caller sees. */
export function refusalError(
  refusal: Refusal,
  leader: LeaderHint | undefined,
  retryAfterMs: number,
): EngineError {
  return new EngineError(refusal.code, refusal.message, {
    leader,
    retryAfterMs: refusal.code === "RATE_LIMITED" ? retryAfterMs : undefined,
  });
}

export function rateLimited(what: string, retryAfterMs: number): EngineError {
  return new EngineError("RATE_LIMITED", `${what}; retry in ${retryAfterMs} ms`, { retryAfterMs });
}

export function diskFull(): EngineError {
  return new EngineError(
    "DISK_FULL",
    "the disk is full and has no space for another log segment; reads still work, and writes resume once space is freed",
  );
}

/** The error for calls made after the node has stopped serving. */
export function notServing(cause: Error | undefined): EngineError {
  if (cause === undefined) return new EngineError("CLOSED", "the engine is closing or closed");
  return stopped("the engine has stopped", cause);
}

/** The error for requests that a failing node abandons before they had any effect. */
export function stopped(what: string, cause: Error): EngineError {
  if (keepsCode(cause)) return new EngineError(cause.code, `${what}: ${cause.message}`, { cause });
  return new EngineError("STORAGE_IO_ERROR", `${what}: ${cause.message}`, {
    cause,
    outcome: "rejected",
  });
}

/** The error for writes that a failing node had proposed, which may be on disk or replicated. */
export function stoppedWhileProposed(cause: Error): EngineError {
  return new EngineError(
    keepsCode(cause) ? "OUTCOME_UNKNOWN" : "STORAGE_IO_ERROR",
    `the engine stopped before the write was acknowledged: ${cause.message}`,
    { cause },
  );
}

/** Whether the node stopped for a reason that must not be reported as a disk failure. */
function keepsCode(cause: Error): cause is EngineError {
  return isEngineError(cause) && keptCodes.has(cause.code);
}

const keptCodes: ReadonlySet<EngineErrorCode> = new Set([
  "DATA_DIR_LOST",
  "NODE_REMOVED",
  "NODE_REPLACED",
  "CLUSTER_UNAVAILABLE",
] as const);

/** The error for an outdated data directory. On restart, the node rejoins with a new directory. */
export function outdatedDirectory(by: NodeId): EngineError {
  return new EngineError(
    "DATA_DIR_LOCKED",
    `node ${by} has seen a newer incarnation of this data directory, so it was copied or ` +
      "restored to an earlier state; stopping. On restart the node rejoins the cluster with " +
      "a new directory, unless another copy is running",
  );
}
