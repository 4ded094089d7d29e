import type { NodeId } from "../../../base/ids.ts";
import type { Bytes, CallOptions } from "../client-types.ts";

/** How full a node's store and disk are. */
export interface StoreUsage {
  /** The store's estimated size in bytes: keys, values, history, and about 200 for each key. */
  readonly usedBytes: number;
  /**
   * The most that the store may take, in bytes: the smallest quota of any member, or `usedBytes` plus
   * the free disk space above the node's reserve.
   */
  readonly quotaBytes: number;
  /** The source of `quotaBytes`. It is `memory` for an engine in memory. */
  readonly limitedBy: "disk" | "quota" | "memory";
  /**
   * `scarce` from 80% of `quotaBytes`, or when the disk is nearly full. A `full` store rejects writes
   * that would make it larger.
   */
  readonly level: "ample" | "scarce" | "full";
  /** An alarm that an operator has raised. `NOSPACE` rejects puts, and `CORRUPT` all writes. */
  readonly alarm?: "NOSPACE" | "CORRUPT";
  /** The free bytes on the data directory's disk. Absent without a recent reading. */
  readonly diskFreeBytes?: number;
}

/** Options for `ClusterAdmin.space`. */
export interface SpaceOptions extends CallOptions {
  /** Divides up only the keys that start with this. @defaultValue all keys */
  readonly prefix?: Bytes | undefined;
  /** The most prefixes, and the most queues, to list: 1 to 1,000. @defaultValue 20 */
  readonly limit?: number | undefined;
  /** Leaves out `contents`. The call then reads no keys and needs no credentials. @defaultValue false */
  readonly totalsOnly?: boolean | undefined;
}

/** The result of `ClusterAdmin.space`. All sizes are in bytes. */
export interface SpaceReport {
  readonly nodeId: NodeId;
  readonly usage: StoreUsage;
  readonly keys: number;
  /** The size of all current keys and values. */
  readonly liveBytes: number;
  /** The size of the overwritten and deleted values that can still be read, and of their keys. */
  readonly historyBytes: number;
  /** Absent for an engine in memory. */
  readonly directory?: DirectorySpace;
  /** Absent with `totalsOnly`. */
  readonly contents?: SpaceContents;
}

/**
 * The disk space of a data directory. The six parts add up to `totalBytes`, which is what `du` shows.
 *
 * Live data and history have no files of their own: they are in the page files and in the log.
 * Each counts once here, first against the page files and then against the log files.
 */
export interface DirectorySpace {
  readonly totalBytes: number;
  readonly liveBytes: number;
  readonly historyBytes: number;
  /** The rest of the page files, and any snapshots: older copies of the data, and indexes. */
  readonly snapshotBytes: number;
  /** The rest of the log files: earlier writes, and zeros that later writes will replace. */
  readonly logBytes: number;
  /** Purged log files that wait to be reused. */
  readonly spareBytes: number;
  /** Everything else, such as `lock/` and the folders themselves. */
  readonly otherBytes: number;
  /** An estimate of what `compact` frees, unless a member, backup or setting needs the log. */
  readonly reclaimableBytes: number;
}

/** A number of keys, and the size of those keys and their values in bytes. */
export interface KeysSize {
  readonly keys: number;
  readonly bytes: number;
}

/** The live data under a prefix, at one revision. */
export interface SpaceContents extends KeysSize {
  /** The largest parts, largest first. Keys are grouped up to their next `/` or `:`. */
  readonly prefixes: readonly PrefixSpace[];
  /** The keys that are in none of `prefixes`. */
  readonly rest: KeysSize;
  /** The largest job queues, largest first. Their keys count in `prefixes` too. */
  readonly queues: readonly QueueSpace[];
}

/** The keys that share a prefix. */
export interface PrefixSpace extends KeysSize {
  /** The longest start that the keys share and that ends in `/` or `:`; for a lone key, the key. */
  readonly prefix: Uint8Array;
}

/** The keys of a job queue. */
export interface QueueSpace extends KeysSize {
  /** `jobs` for a queue of `d-engine/jobs`, and `bullmq` for one of the BullMQ backend. */
  readonly kind: "jobs" | "bullmq";
  readonly name: string;
  /** The number of completed and failed jobs that the queue keeps. */
  readonly finishedJobs: number;
}

/** Options for `ClusterAdmin.compact`. */
export interface CompactOptions extends CallOptions {
  /** The oldest revision to keep. @defaultValue the current revision */
  readonly revision?: number | undefined;
}

/** The result of `ClusterAdmin.compact`. */
export interface Compacted {
  /** The oldest revision that can still be read. */
  readonly oldestRevision: number;
  /** The node whose directory was made smaller. */
  readonly nodeId: NodeId;
  /** The size of that directory in bytes, as `du` shows it. 0 for an engine in memory. */
  readonly bytesBefore: number;
  readonly bytesAfter: number;
  /** Set if log files had to stay for a member that lags, for continuous backup, or for `logTailBytes`. */
  readonly logKeptFor?: "member" | "backup" | "setting";
}

/** Options for `ClusterAdmin.describeKey`. */
export interface DescribeKeyOptions extends CallOptions {
  /** `eventual` reads what the node has applied, even without a leader. @defaultValue the node's default */
  readonly consistency?: "linearizable" | "eventual" | undefined;
}

/** Options for `ClusterAdmin.listKeys`. */
export interface ListKeysOptions extends DescribeKeyOptions {
  /** Lists the keys that start with this, such as `config/`. @defaultValue all keys */
  readonly prefix?: Bytes | undefined;
  /** Continues after this `key` of the previous page. */
  readonly after?: Bytes | undefined;
  /** The most entries to list: 1 to 1,000. @defaultValue 100 */
  readonly limit?: number | undefined;
  /** Lists every key instead of folders. @defaultValue false */
  readonly recursive?: boolean | undefined;
  /** Leaves out the keys under `_coordination/`, unless `prefix` names them. @defaultValue false */
  readonly hideInternal?: boolean | undefined;
}

/** One page of `ClusterAdmin.listKeys`. */
export interface KeyListing {
  /** In the order of their keys. */
  readonly entries: readonly (KeyFolder | KeyDescription)[];
  /** Whether there is another page. */
  readonly more: boolean;
  /** The number of keys with the prefix on all pages, apart from hidden ones. */
  readonly keys: number;
  /** The number of keys that `hideInternal` left out. */
  readonly hiddenKeys: number;
  readonly revision: number;
}

/** The keys that are the same up to the next `/`. */
export interface KeyFolder {
  readonly kind: "folder";
  /** The start of the keys, including the `/`. */
  readonly key: Uint8Array;
  /** The number of keys in the folder, at any depth. */
  readonly keys: number;
}

/** A key, with everything about it but its whole value. */
export interface KeyDescription {
  readonly kind: "key";
  readonly key: Uint8Array;
  /** The first 160 bytes of the value. */
  readonly valueStart: Uint8Array;
  readonly valueBytes: number;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** The key's lease, or 0. A key with a lease expires only if the lease is not renewed. */
  readonly lease: number;
  /** Milliseconds until the key's `ttlMs`, `expiresAt` or lease runs out. Absent if it has none. */
  readonly expiresInMs?: number;
}
