import type { LogIndex, NodeId } from "../../base/ids.ts";
import type { MembershipConfiguration } from "../membership/configuration.ts";
import type { LogStore } from "./log-store.ts";
import type { PageStore } from "./page-store.ts";
import type { SnapshotStore } from "./snapshot-store.ts";

/** The identity of a data directory, written once when the directory is created. */
export interface NodeIdentity {
  readonly nodeId: NodeId;
  /** 32 hexadecimal digits, shared by all members of the cluster. */
  readonly clusterId: string;
  /** 32 random hexadecimal digits, unique to this data directory. */
  readonly instanceId: string;
  /** The configuration in effect before the first log entry. */
  readonly bootstrap: MembershipConfiguration;
  /**
   * The index of the entry that added this node to a running cluster, or 0 for an initial member.
   * Any earlier removal of the same id applied to a predecessor.
   */
  readonly joinedAt: LogIndex;
  /** Set if the directory was restored from a backup, unless an older release did that. */
  readonly origin?: StoreOrigin | undefined;
}

/** Where a restored store came from (rule: backup-succession). */
export interface StoreOrigin {
  /**
   * When the restore chose its backup, in Unix milliseconds. It is at least the time of the last
   * activity of every store in the backup's target.
   */
  readonly restoredAtMs: number;
  /** The cluster id or backup line of the store that was backed up, if it is known. */
  readonly parent?: string | undefined;
  /** The state of `parent` that was restored, if it came whole from a backup target. */
  readonly held?: { readonly revision: number; readonly authRevision: number } | undefined;
  /** The path or URL of that target. */
  readonly target?: string | undefined;
  /** Whether the restore was meant to lose no write. Otherwise, the store has gone back. */
  readonly isLatest?: boolean | undefined;
  /** Whether an operator chose `parent` among stores that competed. */
  readonly isChosen?: boolean | undefined;
  /** The revision that the restore gave the store. */
  readonly firstRevision?: number | undefined;
  /** The highest revision of any store in the backup's target, if there was a target. */
  readonly highestRevision?: number | undefined;
  /**
   * Set for a cluster of several members: the revision that they all start with, and that the first
   * leader raises (rule: restore-as-new-cluster).
   */
  readonly provisionalRevision?: number | undefined;
}

/** Progress of a long recovery, for display. */
export interface RecoveryProgress {
  readonly phase: "log" | "snapshot" | "replay";
  readonly done: number;
  readonly total: number;
  readonly unit: "bytes" | "entries";
  /** True while the snapshot is being received from the leader, before it is loaded. */
  readonly isReceiving?: boolean;
}

/** The options that an engine passes to `StorageEngine.open`. */
export interface OpenStorageOptions {
  /**
   * Creates the identity of new storage; existing storage keeps its own. It may be slow, as when a
   * node asks to join a cluster. The storage stays locked in the meantime.
   */
  readonly createIdentity: () => NodeIdentity | Promise<NodeIdentity>;
  /** Called while the log is read. */
  readonly onProgress?: (progress: RecoveryProgress) => void;
  /** Receives a human-readable notice about a handled anomaly, such as a truncated torn write. */
  readonly onNotice?: (notice: string) => void;
  /** Whether the state machine keeps its data in page files, if the storage can. @internal */
  readonly usesPages?: boolean | undefined;
}

/** The identity, log and snapshots of an open storage. The caller must close it. */
export interface OpenedStorage {
  readonly identity: NodeIdentity;
  readonly log: LogStore;
  /** Without a snapshot store, the log is never purged and peers cannot catch up from snapshots. */
  readonly snapshots?: SnapshotStore | undefined;
  /** Set if `usesPages` was, or if the storage has checkpoints. @internal */
  readonly pages?: PageStore | undefined;
  /** The incarnation records. Without them, copied or rolled-back storage goes undetected. */
  readonly starts?: StartRecords | undefined;
  /** Releases the lock on the storage. Idempotent; closes the log first if it is still open. */
  close(): Promise<void>;
}

/** A node's durable storage. `open` acquires it exclusively. */
export interface StorageEngine {
  /** Acquires the storage, and recovers what it holds. */
  open(options: OpenStorageOptions): Promise<OpenedStorage>;
}

/**
 * Identifies one incarnation of a data directory; each startup begins a new one. A copied or
 * rolled-back directory reuses a count that peers have already seen, but with a different nonce.
 */
export interface DirectoryStart {
  /** The number of startups so far, including this one. */
  readonly count: number;
  /** 16 hexadecimal digits, chosen randomly at each startup. */
  readonly nonce: string;
  /**
   * Prefixes of the nonces of earlier incarnations, newest first. They reveal a directory that was
   * rolled back and then restarted until its count was ahead again.
   */
  readonly lineage?: string;
}

/** The latest known incarnation of a member, with the instance id of its directory. */
export interface KnownStart extends DirectoryStart {
  /** Whether a copy of the directory has been seen that does not descend from this incarnation. */
  readonly hasFork?: boolean;
  /** The directory's instance id, 32 hexadecimal digits. */
  readonly instanceId: string;
}

/** A data directory's record of its own incarnations and those of other members. */
export interface StartRecords {
  /** This node's current incarnation, which is durable before the storage finishes opening. */
  readonly own: DirectoryStart;
  of(id: NodeId): KnownStart | undefined;
  /**
   * Records a member's incarnation. The record becomes durable shortly afterward; if a crash loses
   * it, the next handshake restores it.
   */
  remember(id: NodeId, start: KnownStart): void;
  /** The node's notes about its own directory. Storage without `mark` keeps none. */
  readonly marks?: DirectoryMarks;
  /** Updates `marks` at once, and resolves when the write has finished. Never rejects. */
  mark?(changes: DirectoryMarks): Promise<void>;
}

/** Facts about a data directory that are kept outside its log. */
export interface DirectoryMarks {
  /** Whether the files were copied, and the node has not made sure yet that they are current. */
  readonly isCopy?: boolean | undefined;
  /** The reason why the directory must not be used again. */
  readonly abandoned?: string | undefined;
  /** The markers of the latest committed terms, which the log may have purged. */
  readonly terms?: string | undefined;
  /** The damaged pages that were known when the node last ran. @internal */
  readonly damage?: string | undefined;
}
