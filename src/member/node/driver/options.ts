import type { Consistency } from "../../../client/api/client-types.ts";

/** Limits and policies of the driver. Times are in milliseconds and sizes in bytes. */
export interface DriverOptions {
  /** Timeout for calls that do not specify one. */
  readonly requestTimeoutMs: number;
  /** How long `close` waits for pending calls before failing them. */
  readonly closeTimeoutMs: number;
  /** Maximum pending writes, queued or in the log. Further writes fail with `RATE_LIMITED`. */
  readonly pendingProposalsMax: number;
  /** Maximum total size of pending writes. Further writes fail with `RATE_LIMITED`. */
  readonly pendingProposalBytesMax: number;
  /** Maximum number of commands in one proposal to the core. */
  readonly proposalEntriesMax: number;
  /** Maximum size of one proposal to the core. A larger command is proposed on its own. */
  readonly proposalBytesMax: number;
  /**
   * Batch size at which commands are proposed immediately if the log is idle, without waiting for
   * the event-loop iteration to end. A busy leader holds smaller batches until earlier commands
   * commit, and then for at most as long as one more commit takes.
   */
  readonly eagerEntries: number;
  /** Maximum number of pending reads. Further reads fail with `RATE_LIMITED`. */
  readonly pendingReadsMax: number;
  /** Maximum number of read-index requests in flight. Later reads are batched in the meantime. */
  readonly readRequestsMax: number;
  /** The retry delay that `RATE_LIMITED` errors suggest. */
  readonly retryAfterMs: number;
  /** Longest time that applying entries may block the event loop. */
  readonly applySliceMs: number;
  /** Maximum number of messages held while waiting for the disk. Further ones are dropped. */
  readonly heldMessagesMax: number;
  /**
   * Write a checkpoint after applying this many bytes of entries since the last one. If not set, a
   * node without peers uses 20 MiB.
   *
   * A custom state machine takes a snapshot instead of a checkpoint. If this is not set and the
   * last snapshot is over 16 MiB, the next snapshot also waits until the log has grown in
   * proportion to that size.
   */
  readonly snapshotLogBytes: number;
  /**
   * Write a checkpoint or snapshot after applying this many entries since the last one. If not set,
   * a large snapshot waits as described for `snapshotLogBytes`.
   */
  readonly snapshotEntries: number;
  /**
   * Bytes of log retained before a snapshot's last index, for followers that are slow or were down.
   * If not set, it grows to the size of a snapshot, and a node without peers retains nothing.
   */
  readonly logTailBytes: number;
  /**
   * Log size limit. On reaching it, the node first drops the entries retained for slow followers,
   * then rejects writes with `RATE_LIMITED` until a newer snapshot frees space. If not set, it
   * grows with the size of a snapshot.
   */
  readonly logBytesMax: number;
  /** Size of the chunks in which a snapshot is sent. */
  readonly snapshotChunkBytes: number;
  /** Maximum number of chunks in one message, and therefore in memory per peer. */
  readonly snapshotWindowChunks: number;
  /** Maximum number of concurrent snapshot transfers. Other peers wait. */
  readonly snapshotTransfersMax: number;
  /** Total snapshot bandwidth to all peers, in bytes per second. 0 means unlimited. */
  readonly snapshotBytesPerSecond: number;
  /** Leader leases are invalidated if wall and monotonic time diverge this much in one tick. */
  readonly clockJumpMs: number;
  /**
   * How long the leader keeps overwritten and deleted values for historical reads and watches,
   * subject to the history size limit. With 0, only the size limit applies.
   */
  readonly historyRetentionMs: number;
  /**
   * The least time between two comparisons of the members' states. 0 turns them off. A large store
   * is compared less often, so that hashing takes about 1 % of the time. The page files are first
   * checked after this time too, and then at 1,440 times this interval.
   */
  readonly verifyIntervalMs: number;
  /** The consistency level of reads that do not specify one. */
  readonly defaultConsistency: Consistency;
  /** Whether a read may request a non-default consistency level. If false, such reads fail. */
  readonly allowClientOverride: boolean;
}

/** The options of a running node. */
export interface ResolvedDriverOptions extends DriverOptions {
  /** The settings that the user did not set. `LogBudget` adapts some of them to the store. */
  readonly unset?: readonly string[];
}

/**
 * Reads default to linearizable, because that level is free on a single node and costs one shared
 * heartbeat round in a cluster. Callers can opt into a weaker level.
 */
export const DRIVER_DEFAULTS: DriverOptions = Object.freeze({
  requestTimeoutMs: 5_000,
  closeTimeoutMs: 5_000,
  pendingProposalsMax: 100_000,
  pendingProposalBytesMax: 64 * 1024 * 1024,
  proposalEntriesMax: 4_096,
  proposalBytesMax: 4 * 1024 * 1024,
  eagerEntries: 256,
  pendingReadsMax: 100_000,
  readRequestsMax: 64,
  retryAfterMs: 100,
  applySliceMs: 10,
  heldMessagesMax: 10_000,
  snapshotLogBytes: 256 * 1024 * 1024,
  snapshotEntries: 1_000_000,
  logTailBytes: 1024 * 1024 * 1024,
  logBytesMax: 4 * 1024 * 1024 * 1024,
  snapshotChunkBytes: 256 * 1024,
  snapshotWindowChunks: 8,
  snapshotTransfersMax: 2,
  snapshotBytesPerSecond: 0,
  clockJumpMs: 100,
  historyRetentionMs: 3_600_000,
  verifyIntervalMs: 60_000,
  defaultConsistency: "linearizable",
  allowClientOverride: true,
});
