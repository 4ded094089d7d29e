import {
  EngineError,
  type EngineErrorCode,
  isEngineError,
  type LeaderHint,
  type NodeId,
  type Refusal,
} from "@d-engine/core";

/** The core's refusal as the caller sees it. */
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
    "the disk is full, so there is no room for another log segment; reads still work, and writes will when there is room",
  );
}

/** For calls that come when the node no longer serves. */
export function notServing(cause: Error | undefined): EngineError {
  if (cause === undefined) return new EngineError("CLOSED", "the engine is closing or closed");
  return stopped("the engine has stopped", cause);
}

/** For work without effect that a failing node gives up. */
export function stopped(what: string, cause: Error): EngineError {
  if (keepsCode(cause)) return new EngineError(cause.code, `${what}: ${cause.message}`, { cause });
  return new EngineError("STORAGE_IO_ERROR", `${what}: ${cause.message}`, {
    cause,
    outcome: "rejected",
  });
}

/** For writes that a failing node had proposed: they may be on the disk, or on other nodes. */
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

/** Another start finds the way back into the cluster by itself, with a new directory. */
export function outdatedDirectory(by: NodeId): EngineError {
  return new EngineError(
    "DATA_DIR_LOCKED",
    `node ${by} has met a newer start of this data directory, which was copied, or set back to an earlier ` +
      "state: the node stops; started again it joins the cluster with a new one, unless another runs",
  );
}
