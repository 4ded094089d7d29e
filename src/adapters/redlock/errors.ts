import type { EngineClient } from "../../client/api/engine-client.ts";

/** The outcome of one attempt, in redlock's format. The cluster counts as a single voter. */
export interface ExecutionStats {
  readonly membershipSize: number;
  readonly quorumSize: number;
  readonly votesFor: Set<EngineClient>;
  readonly votesAgainst: Map<EngineClient, Error>;
}

/** The result of `release`. */
export interface ExecutionResult {
  readonly attempts: readonly Promise<ExecutionStats>[];
}

/** At least one resource is held by another lock, or is no longer held by this lock. */
export class ResourceLockedError extends Error {
  override readonly name = "ResourceLockedError";
}

/**
 * All attempts to acquire, extend or release a lock failed. `cause` is a `ResourceLockedError` if
 * the cluster refused because of who holds the resources, and any other error if it failed.
 */
export class ExecutionError extends Error {
  override readonly name = "ExecutionError";
  readonly attempts: readonly Promise<ExecutionStats>[];

  constructor(
    message: string,
    attempts: readonly Promise<ExecutionStats>[],
    options?: { readonly cause: unknown },
  ) {
    super(message, options);
    this.attempts = attempts;
  }
}
