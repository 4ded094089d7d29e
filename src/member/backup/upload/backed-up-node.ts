import type { Entry } from "../../../raft/entry.ts";
import type { StoreOrigin } from "../../../raft/ports/storage-engine.ts";
import type { StoreLocation } from "../catalog/store-location.ts";
import type { Progress } from "../format/backup-name.ts";
import type { AppliedState } from "./write-times.ts";

/** The node whose store is backed up. */
export interface BackedUpNode {
  readonly clusterId: string;
  /** See `BackupFacts.author`. */
  readonly author: string;
  readonly origin: StoreOrigin | undefined;
  /** Resolves to eight hex digits that differ in a copy of the directory, but not after a rename. */
  place(): Promise<string>;
  /** Where the store runs, for an operator. */
  readonly location: StoreLocation;
  /** Returns the authors of all current members. */
  authors(): readonly string[];
  /** Whether the node is the leader and ready to serve. */
  leads(): boolean;
  /** Whether the node is the only member. */
  isAlone(): boolean;
  /** Resolves once every acknowledged write is applied, to the revisions at that point. */
  catchUp(signal: AbortSignal): Promise<Progress>;
  /** Returns the state with which this leader's term began. Call it after `catchUp`. */
  opening(): AppliedState;
  /**
   * Whether a revision in (`after`, `upTo`] may have changed what a restore brings back. Keys with
   * a lease do not count, and neither do expiry and the statistics of queues.
   */
  hasWrites(after: number, upTo: number): boolean;
  /** Whether the store has a damaged page, so that no full backup can be taken. */
  isDamaged(): boolean;
  /** Returns a low estimate of the size of a snapshot, which leaves out the history. */
  bytes(): number;
  /** The last entry that was in the log when the node started. The times up to it are unknown. */
  readonly recoveredIndex: number;
  /** Takes a snapshot and calls `use` with it. */
  withSnapshot<T>(signal: AbortSignal, use: (snapshot: TakenSnapshot) => Promise<T>): Promise<T>;
  /** Returns the index of the last applied entry. */
  lastApplied(): number;
  /** Like `LogStore.read`, but resolves to `undefined` if the log cannot provide entry `from`. */
  readLog(from: number, to: number, bytesMax: number): Promise<readonly Entry[] | undefined>;
  /** See `LogStore.bytesAfter`. */
  logBytesAfter(index: number): number;
}

export interface TakenSnapshot {
  /** The snapshot, sealed as a backup. */
  readonly pieces: AsyncIterable<Uint8Array>;
  readonly index: number;
  readonly revision: number;
  readonly createdAtMs: number;
}

export interface BackupCounters {
  saved: number;
  unchanged: number;
  failed: number;
  retries: number;
  cleanupsFailed: number;
  piecesSaved: number;
  piecesMerged: number;
  piecesFailed: number;
  /** How often a series ended early, so that a full backup was needed. */
  seriesBroken: number;
  uploadedBytes: number;
}
