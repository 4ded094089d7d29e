import type { NodeId } from "./ids.ts";

/**
 * The stable error codes that callers match on, each with its outcome and retry advice. Their wire
 * numbers are listed in `docs/errors.md`.
 */
export const ENGINE_ERRORS = {
  /** This node is not the leader. `leader` identifies the leader, if known. */
  NOT_LEADER: { outcome: "rejected", retry: "at the leader" },
  /** Leadership changed before the request was accepted. */
  LEADER_CHANGED: { outcome: "rejected", retry: "at the leader" },
  /** The cluster has no known leader or no quorum. */
  CLUSTER_UNAVAILABLE: { outcome: "rejected", retry: "after a pause" },
  /** The node has reached a limit. Retry after `retryAfterMs`. */
  RATE_LIMITED: { outcome: "rejected", retry: "after retryAfterMs" },
  /** The request is invalid. The message names the rule or limit that it violates. */
  INVALID_REQUEST: { outcome: "rejected", retry: "never" },
  /** The node has no disk space for another log segment. */
  DISK_FULL: { outcome: "rejected", retry: "after a pause" },
  /** Stored data is corrupt. The message names the file and offset. */
  DATA_CORRUPTION: { outcome: "rejected", retry: "never" },
  /** A file operation failed. The message gives the cause. */
  STORAGE_IO_ERROR: { outcome: "unknown", retry: "elsewhere, after reading" },
  /** The data directory or its parent is not writable. */
  STORAGE_PERMISSION_DENIED: { outcome: "rejected", retry: "never" },
  /** The data directory is in use by another process. */
  DATA_DIR_LOCKED: { outcome: "rejected", retry: "after the other process ended" },
  /**
   * The data directory, or a file in it, was deleted, moved or replaced. The engine has stopped.
   */
  DATA_DIR_LOST: { outcome: "rejected", retry: "elsewhere" },
  /** The data was written by a newer version. */
  VERSION_MISMATCH: { outcome: "rejected", retry: "never" },
  /** The server's response could not be decoded. */
  INVALID_RESPONSE: { outcome: "unknown", retry: "after reading" },
  /** No connection could be established in time. */
  CONNECTION_TIMEOUT: { outcome: "rejected", retry: "after a pause" },
  /** An endpoint cannot be parsed. */
  INVALID_ADDRESS: { outcome: "rejected", retry: "never" },
  /** The write was sent but got no response, so it may still take effect. Read before retrying. */
  OUTCOME_UNKNOWN: { outcome: "unknown", retry: "after reading" },
  /** The entry was overwritten by a later leader and will never take effect. */
  PROPOSE_FAILED: { outcome: "rejected", retry: "at once" },
  /** The engine is closing or closed. */
  CLOSED: { outcome: "rejected", retry: "never" },
  /** Another membership change is still in progress. The message identifies it. */
  CHANGE_IN_PROGRESS: { outcome: "rejected", retry: "after a pause" },
  /** The membership has changed since the caller read it. The message gives the current version. */
  VERSION_CONFLICT: { outcome: "rejected", retry: "after reading the members" },
  /** The learner has not caught up, so promoting it would stall writes. */
  LEARNER_NOT_READY: { outcome: "rejected", retry: "after a pause" },
  /** The change would leave the cluster without a responsive majority of voters. */
  QUORUM_AT_RISK: { outcome: "rejected", retry: "after the voters are back" },
  /** This node was removed from the cluster by a committed change and has stopped. */
  NODE_REMOVED: { outcome: "rejected", retry: "elsewhere" },
  /**
   * The cluster has a different data directory on record for this node id. The node has stopped.
   */
  NODE_REPLACED: { outcome: "rejected", retry: "elsewhere" },
  /** The revision has been compacted. The message gives the oldest available revision. */
  COMPACTED: { outcome: "rejected", retry: "never" },
  /** The job or queue does not exist, or a put with `keepLease` found no such key. */
  KEY_NOT_FOUND: { outcome: "rejected", retry: "never" },
  /** The lease was never granted, was revoked, or has expired. */
  LEASE_NOT_FOUND: { outcome: "rejected", retry: "never" },
  /** The requested lease id is already in use. */
  LEASE_EXISTS: { outcome: "rejected", retry: "never" },
  /** The session is unknown or has ended. The results of earlier writes in it are lost. */
  SESSION_EXPIRED: { outcome: "rejected", retry: "in a new session" },
  /** The request has no credentials, or its password or token is invalid or expired. */
  UNAUTHENTICATED: { outcome: "rejected", retry: "after authenticating" },
  /** The user is not allowed to do this. The message names the missing permission. */
  PERMISSION_DENIED: { outcome: "rejected", retry: "never" },
  /** The watcher fell too far behind. Watch again from the last revision received. */
  WATCH_BUFFER_OVERFLOW: { outcome: "rejected", retry: "at once" },
  /**
   * A lock, permit or leadership has been or may have been lost. Another client may now hold it.
   */
  LOCK_LOST: { outcome: "rejected", retry: "after acquiring it again" },
  /** The wait timed out and left no state behind. */
  WAIT_TIMEOUT: { outcome: "rejected", retry: "at once" },
  /** This version does not support the operation. */
  UNIMPLEMENTED: { outcome: "rejected", retry: "never" },
} as const satisfies Record<string, { outcome: Outcome; retry: string }>;

/** A key of `ENGINE_ERRORS`. */
export type EngineErrorCode = keyof typeof ENGINE_ERRORS;

/**
 * `rejected`: the request had no effect and never will. `unknown`: the write may still take effect.
 */
export type Outcome = "rejected" | "unknown";

/** The current leader, according to the node that refused the request. */
export interface LeaderHint {
  readonly leaderId: NodeId;
  /** The leader's `host:port` for clients, or empty if only its id is known. */
  readonly address: string;
}

export interface EngineErrorOptions {
  readonly cause?: unknown;
  readonly leader?: LeaderHint | undefined;
  readonly retryAfterMs?: number | undefined;
  /** The oldest available revision, when a watch fails with `COMPACTED`. */
  readonly oldestRevision?: number | undefined;
  /** Overrides the code's default outcome where more is known, such as for an aborted read. */
  readonly outcome?: Outcome;
}

/**
 * The error class of the public API. Use `code` to identify the error, and `outcome` to decide
 * whether a write may still take effect.
 *
 * @example
 * try { await client.put("k", "v"); }
 * catch (error) {
 *   if (isEngineError(error) && error.outcome === "unknown") await readBeforeRetry();
 *   else throw error;
 * }
 */
export class EngineError extends Error {
  override readonly name = "EngineError";
  readonly code: EngineErrorCode;
  readonly outcome: Outcome;
  readonly leader: LeaderHint | undefined;
  readonly retryAfterMs: number | undefined;
  readonly oldestRevision: number | undefined;

  constructor(code: EngineErrorCode, message: string, options: EngineErrorOptions = {}) {
    super(message, "cause" in options ? { cause: options.cause } : undefined);
    this.code = code;
    this.outcome = options.outcome ?? ENGINE_ERRORS[code].outcome;
    this.leader = options.leader;
    this.retryAfterMs = options.retryAfterMs;
    this.oldestRevision = options.oldestRevision;
  }
}

// A program may load several copies of this class, for example from `d-engine` and
// `d-engine/client`. Subclasses inherit this function but use the normal prototype check.
Object.defineProperty(EngineError, Symbol.hasInstance, {
  value(this: typeof EngineError, value: unknown): boolean {
    if (this === EngineError && isEngineError(value)) return true;
    return Function.prototype[Symbol.hasInstance].call(this, value);
  },
});

/**
 * Whether `error` is an `EngineError` from any copy of the package, and has `code` if one is given.
 */
export function isEngineError(error: unknown, code?: EngineErrorCode): error is EngineError {
  if (!(error instanceof Error) || error.name !== "EngineError" || !("code" in error)) return false;
  return code === undefined || error.code === code;
}
