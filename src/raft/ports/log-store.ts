import type { BatchId, LogId, LogIndex } from "../../base/ids.ts";
import type { HardState } from "../effects.ts";
import type { Entry } from "../entry.ts";

/** One numbered persistence batch. */
export interface LogWrite {
  /** The batch number, one higher than the previous batch's. */
  readonly batch: BatchId;
  readonly hardState: HardState | undefined;
  /**
   * The last entry of an installed snapshot. The existing log is discarded and continues after it.
   * Applied before `entries`.
   */
  readonly reset?: LogId | undefined;
  /** Contiguous entries that replace any existing ones from `entries[0].index` onward. */
  readonly entries: readonly Entry[];
  /** The current commit index. It is written with the batch but never causes a sync by itself. */
  readonly commitIndex: LogIndex;
  /**
   * The write is made durable like any other, but recovery may discard it if it is the newest write
   * and is damaged. The store can therefore save the sync of a seal (rule: unsealed-renewals).
   */
  readonly skipsSeal?: boolean | undefined;
  /** The node has no peers, so the store may delay the seal (rule: one-write-per-batch). */
  readonly isAlone?: boolean | undefined;
  /** Small commands that a crash must not separate from the entry before them (rule: deferred-renewals). */
  readonly joined?: ReadonlySet<Uint8Array> | undefined;
}

/** Callbacks from a log store. They are never invoked synchronously from a call into the store. */
export interface LogStoreListener {
  /** This batch and all earlier ones are durable. Called once per write, in order. */
  persisted(batch: BatchId): void;
  /** The disk failed, and the node must stop. Writes since the last `persisted` may be lost. */
  failed(error: Error): void;
  /**
   * Reports whether there is disk space for another segment. While `false`, the node refuses
   * proposals with `DISK_FULL` but still serves reads.
   */
  room?(available: boolean): void;
}

/** The state recovered when a log is opened. */
export interface RecoveredLog {
  readonly hardState: HardState | undefined;
  /** The position just before the first retained entry: (0, 0), or the last entry of a snapshot. */
  readonly base: LogId;
  /** The last durable entry, or `base` if the log is empty. */
  readonly last: LogId;
  /** The latest commit index recorded in the log; at most `last.index`. */
  readonly commitIndex: LogIndex;
  /** The first position of each term in the retained log, in ascending order. */
  readonly termRuns: readonly LogId[];
}

/** The file that holds an entry, and the offset of its batch in that file. */
export interface EntryLocation {
  readonly path: string;
  readonly offset: number;
}

/**
 * A node's durable log and hard state. `write` queues a batch and returns. Batches queued during a
 * disk write are written together in the next one (group commit).
 */
export interface LogStore {
  readonly recovered: RecoveredLog;
  /** Whether the store, and the results of `read`, have no use for lent memory once its entry is durable. @internal */
  readonly copiesEntries?: boolean;
  /** Registers the listener for durability events. Called once, before the first `write`. */
  start(listener: LogStoreListener): void;
  write(write: LogWrite): void;
  /**
   * Records a newer commit index with the next batch or seal. If none follows, the log writes it
   * by itself once it has been idle for a while.
   */
  committed?(index: LogIndex): void;
  /**
   * Reads entries in `[from, to)`, limited to `bytesMax` bytes but at least one entry. Rejects with
   * `EngineError` `INVALID_REQUEST` if the range is not retained.
   */
  read(from: LogIndex, to: LogIndex, bytesMax: number): Promise<readonly Entry[]>;
  /** Returns where a durable entry is stored, for use in corruption errors. */
  locationOf?(index: LogIndex): EntryLocation | undefined;
  /**
   * Returns the highest base, at most `upTo`, to which the log can be purged while keeping its
   * newest `tailBytes`. Returns `undefined` if purging would free nothing.
   */
  purgePoint(upTo: LogIndex, tailBytes: number): LogId | undefined;
  /**
   * Deletes entries at or below `upTo.index`, which a durable snapshot must cover. The store may
   * keep `spareBytes` of the freed space for later writes.
   */
  purge(upTo: LogId, spareBytes?: number): Promise<void>;
  /**
   * Gives up the space that the store has set aside for later writes, except for the reserve for a
   * full disk, and lets a later `purge` free the entries written so far. Removes no entry. Calls
   * must not overlap.
   * @internal
   */
  shrink?(): Promise<void>;
  /** Returns the disk space used by the durable entries after `index`, including padding. */
  bytesAfter?(index: LogIndex): number;
  /** Bytes written to preallocate space since the log was opened. */
  readonly preallocatedBytes?: number | undefined;
  /** Returns false if `bytes` of pending writes fit neither the reserved nor the free space. */
  hasRoomFor?(bytes: number): boolean;
  /** Total size of the log's segments on disk, in bytes. */
  readonly bytes: number;
  /** Writes queued batches and a seal, then releases the store's resources. Idempotent. */
  close(): Promise<void>;
}
