import type { LogId, NodeId } from "../../../base/ids.ts";
import type { RoleKind } from "../../../raft/effects.ts";
import type { Bytes, CallOptions, MemberInfo } from "../client-types.ts";
import type {
  Compacted,
  CompactOptions,
  DescribeKeyOptions,
  KeyDescription,
  KeyListing,
  ListKeysOptions,
  SpaceOptions,
  SpaceReport,
  StoreUsage,
} from "./space-types.ts";

/** The cluster membership, as seen by the responding node. */
export interface ClusterMembers {
  /** The log index of this configuration, or 0 for the initial members. */
  readonly version: number;
  /** The leader's id, or `undefined` if no leader is ready to serve requests. */
  readonly leaderId: NodeId | undefined;
  readonly members: readonly MemberInfo[];
}

/** A node's self-reported status. */
export interface NodeReport {
  readonly nodeId: NodeId;
  /** The id of the node's cluster. */
  readonly clusterId?: string;
  readonly role: RoleKind;
  readonly term: number;
  /** The id of the current leader as known to this node, which may be its own id. */
  readonly leaderId: NodeId | undefined;
  /** Whether the node is the leader and ready to serve requests. */
  readonly leaderReady: boolean;
  readonly lastLogIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The latest revision of the node's store. */
  readonly revision: number;
  readonly keys: number;
  readonly logBytes: number;
  /** The size of the node's latest snapshot in bytes, or 0 if it has none. */
  readonly snapshotBytes: number;
  readonly leases: number;
  /** The number of open watches. */
  readonly watches: number;
  /** Milliseconds since the node started. */
  readonly uptimeMs: number;
  /** The wall clock of a node that was asked over the network. @internal */
  readonly wallMs?: number;
  /** The node's d-engine version, or an empty string if it does not report one. */
  readonly version: string;
  /** Whether clients must authenticate. */
  readonly authEnabled?: boolean;
  /**
   * Whether this node is in a multi-member cluster but has no `cluster_secret`. Authentication
   * cannot fully protect such a cluster.
   */
  readonly lacksClusterSecret?: boolean;
  /**
   * One message for each limit that differs between members, such as `value_bytes_max`, with every
   * member's value. The smallest value limits writes.
   */
  readonly limitWarnings?: readonly string[];
  /** The state of scheduled backups. Absent if the node has no `backupTo` setting. */
  readonly backups?: BackupReport;
  /** How full the store and the disk are. */
  readonly space?: StoreUsage;
  /** Set while the data of some member is known to differ from this node's. */
  readonly divergence?: DivergenceReport | undefined;
  /**
   * Set while a node without other members has damaged data. The text names the file and the command
   * that repairs it. Calls that need the damaged part fail with `DATA_CORRUPTION`.
   */
  readonly damage?: string;
  /** The leader's view of its peers. Empty unless this node is the leader. */
  readonly peers: readonly PeerReport[];
}

/** The state of backups. Only the leader takes them. Other nodes report at most a `conflict`. */
export interface BackupReport {
  /**
   * When the backups last matched the store, in Unix milliseconds. `undefined` if no backup is
   * known.
   */
  readonly currentAtMs: number | undefined;
  /**
   * The target has every write that was acknowledged more than this many milliseconds ago. Absent
   * if continuous backup is off, or if the lag is not known.
   */
  readonly lagMs?: number;
  /** Why the last attempt failed, or `undefined` if it did not. */
  readonly failure: string | undefined;
  /** Whether a backup is more than one interval late. */
  readonly isOverdue: boolean;
  /**
   * Set if a restore would need a choice, or would bring back another store. `isFork` means that
   * two copies of this store each have writes that the other lacks. A follower sets it if its own
   * target lacks the leader's backups. `message` says what to do.
   */
  readonly conflict?: { readonly isFork: boolean; readonly message: string };
}

/** Options for `ClusterAdmin.backUp`. */
export interface BackUpOptions extends CallOptions {
  /** Takes a full backup too, unless the newest one has every write. @defaultValue false */
  readonly full?: boolean | undefined;
}

/** The result of `ClusterAdmin.backUp`. */
export interface BackedUp {
  /** The target has every write up to this revision. */
  readonly revision: number;
}

/** A known difference between the data of a node and that of other members. */
export interface DivergenceReport {
  /** The members whose log or state differs from the node's. */
  readonly members: readonly NodeId[];
  /** Whether the node refuses reads and writes, because no majority shows which side is right. */
  readonly isUndecided: boolean;
  /** Describes the problem and the remedy, for an operator. */
  readonly message: string;
}

/** The result of `verify`. */
export interface Verification {
  /** The log entry as of which the members hashed their state. */
  readonly index: number;
  readonly members: readonly VerifiedMember[];
}

/** One member's part in a verification. It has either `hash` or `missing`. */
export interface VerifiedMember {
  readonly id: NodeId;
  /** The hash of the member's state, as 16 hexadecimal digits. */
  readonly hash?: string;
  /** Why there is no hash. A member is `unfinished` if it was still catching up or hashing. */
  readonly missing?: "unreachable" | "otherVersion" | "unfinished";
}

/** The leader's view of one peer. */
export interface PeerReport {
  readonly id: NodeId;
  /** The highest log index known to be durable on the peer. */
  readonly matchIndex: number;
  /** Milliseconds since the peer last responded. */
  readonly silentMs: number;
}

/** A node to add to the cluster. */
export interface NewMember {
  readonly id: number;
  /** The `host:port` that peers and clients use to reach the node. */
  readonly address: string;
  /**
   * Whether the node becomes a voter once it has caught up (`promotable`) or never votes
   * (`readOnly`).
   * @defaultValue "promotable"
   */
  readonly status?: "promotable" | "readOnly" | undefined;
}

/** Options for a membership change. */
export interface ChangeOptions extends CallOptions {
  /**
   * The expected membership `version`. The change is rejected with `VERSION_CONFLICT` if the
   * membership has changed since.
   * @defaultValue not checked
   */
  readonly version?: number | undefined;
}

/** Options for `replaceMember`. */
export interface ReplaceOptions extends CallOptions {
  /**
   * Replaces the member even if it is running.
   * @defaultValue false
   */
  readonly force?: boolean | undefined;
  /**
   * The `host:port` of the replacement. Required only if the node is no longer a member.
   * @defaultValue the member's current address
   */
  readonly address?: string | undefined;
}

/** The result of a membership change. */
export interface MembersChanged {
  /** The version of the new configuration. */
  readonly version: number;
}

/** Options for `saveSnapshot` and `downloadSnapshot`. */
export interface SnapshotOptions extends CallOptions {
  /**
   * The consistency of the snapshot. A `linearizable` snapshot includes every write that was
   * acknowledged before the call. An `eventual` snapshot includes what the node has applied, and
   * works without a leader.
   * @defaultValue "linearizable"
   */
  readonly consistency?: "linearizable" | "eventual" | undefined;
}

/** Snapshot metadata. */
export interface SnapshotInfo {
  /** The last log entry that the snapshot includes. */
  readonly lastIncluded: LogId;
  /** The SHA-256 of the file, as 64 hexadecimal digits. */
  readonly checksum: string;
  readonly bytes: number;
}

/**
 * Manages a cluster, whether embedded in this process or remote.
 *
 * Changes are sent to the leader. A change that rejects with the outcome `unknown` may still take
 * effect, so check `members` afterwards.
 *
 * @example
 * await using admin = connectAdmin(["127.0.0.1:9081"]);
 * const { version } = await admin.members();
 * await admin.addMember({ id: 4, address: "10.0.0.4:9081" }, { version });
 */
export interface ClusterAdmin extends AsyncDisposable {
  /**
   * Lists the members and the leader. A remote client asks the leader if there is one; an embedded
   * engine always reports its own view.
   */
  members(options?: CallOptions): Promise<ClusterMembers>;
  /** Returns the status of the first endpoint. Does not require authentication. */
  status(options?: CallOptions): Promise<NodeReport>;
  /**
   * Adds a node as a learner. Resolves when the change is committed. Adding the same id and address
   * again is not an error.
   *
   * @throws EngineError `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`, `INVALID_REQUEST`
   */
  addMember(member: NewMember, options?: ChangeOptions): Promise<MembersChanged>;
  /**
   * Removes one or more members atomically.
   *
   * @throws EngineError `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`, `INVALID_REQUEST`, or
   *   `QUORUM_AT_RISK` if a majority of the remaining voters is not reachable
   */
  removeMember(ids: number | readonly number[], options?: ChangeOptions): Promise<MembersChanged>;
  /**
   * Replaces a member that lost its data directory with a node that has an empty one. Start the new
   * node with the old member's settings, before or after this call. It joins the cluster and
   * becomes a voter once it has caught up. Retry the call if it fails.
   *
   * @throws EngineError `INVALID_REQUEST` if the member is running, `QUORUM_AT_RISK` if a majority
   *   of the other voters is not reachable, `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`,
   *   `NOT_LEADER` if the leader changed before the removal, or
   *   `OUTCOME_UNKNOWN` if the member was removed but may not have been added back
   */
  replaceMember(id: number, options?: ReplaceOptions): Promise<MembersChanged>;
  /**
   * Promotes one or more learners to voters atomically.
   *
   * @throws EngineError `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`, `LEARNER_NOT_READY`, and
   *   `INVALID_REQUEST` for an unknown or read-only member
   */
  promoteMember(ids: number | readonly number[], options?: ChangeOptions): Promise<MembersChanged>;
  /**
   * Transfers leadership to another voter. Resolves once that voter is the leader.
   *
   * @throws EngineError `INVALID_REQUEST` if the node is not another voter, `CLUSTER_UNAVAILABLE`
   *   if it did not take over in time
   */
  transferLeadership(id: number, options?: CallOptions): Promise<void>;
  /**
   * Makes every member hash its state as of the same log entry, and resolves with the hashes. Reads
   * and writes continue meanwhile. A member that differs from the majority stops, as it does after a
   * periodic check. Hashing takes about as long as a snapshot, so allow for that in `timeoutMs`.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` if there is no leader
   * @example
   * const { members } = await admin.verify({ timeoutMs: 60_000 });
   * const agree = members.every(({ hash }) => hash !== undefined && hash === members[0]?.hash);
   */
  verify(options?: CallOptions): Promise<Verification>;
  /**
   * Backs up now. Resolves once every write that was acknowledged before the call is in `backupTo`,
   * to a revision that has these writes and that can be restored.
   * The default timeout is ten minutes. After a timeout or failure, the leader keeps trying.
   *
   * @throws EngineError `INVALID_REQUEST` if the leader has no `backupTo`; `STORAGE_IO_ERROR` with
   *   the reason if the upload fails; `OUTCOME_UNKNOWN` after the timeout
   * @example
   * const { revision } = await engine.admin.backUp();
   * console.log(`if the migration goes wrong, restore with --until ${revision}`);
   */
  backUp(options?: BackUpOptions): Promise<BackedUp>;
  /**
   * Tells where a node's space goes: its directory by part, and its live data by prefix and queue.
   * A remote client asks the first endpoint. The node visits every key under `prefix` in short
   * steps, and keeps serving meanwhile. The default timeout is one minute.
   *
   * @throws EngineError `UNAUTHENTICATED` or `PERMISSION_DENIED` unless the caller may read all
   *   keys under `prefix`, or sets `totalsOnly`; `RATE_LIMITED` if 8 such calls are running
   * @example
   * const { directory, contents } = await engine.admin.space({ prefix: "cache/" });
   * console.log(`${contents?.bytes} of ${directory?.totalBytes} bytes are cached values`);
   */
  space(options?: SpaceOptions): Promise<SpaceReport>;
  /**
   * Discards the history, and returns a node's unused disk space to the file system. The node
   * rewrites sparse page files, and removes snapshots, the old log and spare files. Reads and writes
   * continue, but a watch that is behind ends with `COMPACTED`. A remote client frees the space of
   * the first endpoint, so call each member of a cluster. The default timeout is ten minutes.
   *
   * The newest revision always keeps the values that it replaced. If those are large, the call first
   * writes and deletes the key `_coordination/compact`. If a full disk refuses these writes, a call
   * without `revision` keeps the history and still removes files; call it again afterwards.
   *
   * @throws EngineError `PERMISSION_DENIED` without the `root` role; `INVALID_REQUEST` for a future
   *   revision; `DISK_FULL` if a checkpoint does not fit; `OUTCOME_UNKNOWN` after the timeout, when
   *   the work continues
   * @example
   * const { bytesBefore, bytesAfter } = await engine.admin.compact();
   * console.log(`freed ${bytesBefore - bytesAfter} bytes`);
   */
  compact(options?: CompactOptions): Promise<Compacted>;
  /**
   * Lists keys like a folder of files: those with another `/` after the prefix become one entry with
   * their number. The time depends on `limit`, not on the number of keys.
   *
   * @throws EngineError `UNAUTHENTICATED` or `PERMISSION_DENIED` unless the caller may read all
   *   keys under `prefix`
   * @example
   * const { entries } = await engine.admin.listKeys({ prefix: "users/" });
   * const folders = entries.filter(({ kind }) => kind === "folder");
   */
  listKeys(options?: ListKeysOptions): Promise<KeyListing>;
  /**
   * Tells a key's size, its revisions and when it expires. Resolves to `undefined` if there is no
   * such key.
   *
   * @throws EngineError `UNAUTHENTICATED` or `PERMISSION_DENIED` unless the caller may read the
   *   key
   * @example
   * const session = await engine.admin.describeKey("sessions/42");
   * console.log(`expires in ${session?.expiresInMs} ms`);
   */
  describeKey(key: Bytes, options?: DescribeKeyOptions): Promise<KeyDescription | undefined>;
  /**
   * Saves a snapshot in a node's data directory, which allows the node to compact its log.
   *
   * @throws EngineError `DISK_FULL` if the snapshot would leave too little space for writes
   */
  saveSnapshot(options?: SnapshotOptions): Promise<SnapshotInfo>;
  /**
   * Streams a backup in chunks. Write them to a single file for `d-engine snapshot restore`. The
   * checksum comes last, so the backup is complete only if the iteration ends without an error.
   * The backup is not encrypted and contains every key and password hash, so make the file private.
   * The node makes no local copy, and keeps serving meanwhile.
   *
   * @throws EngineError `DATA_CORRUPTION` if the store is damaged or the bytes changed in transit;
   *   `DISK_FULL` if the download would fill the node's disk; `COMPACTED` if you stop reading for
   *   ten minutes while the store changes
   * @example
   * import { rename, rm, writeFile } from "node:fs/promises";
   * import { verifyBackup } from "d-engine";
   *
   * // A failed download must not replace the last good backup.
   * const part = `backup.${crypto.randomUUID()}.part`;
   * try {
   *   await writeFile(part, admin.downloadSnapshot(), { mode: 0o600, flag: "wx", flush: true });
   *   await verifyBackup(part);
   *   await rename(part, "backup");
   * } finally {
   *   await rm(part, { force: true });
   * }
   */
  downloadSnapshot(options?: SnapshotOptions): AsyncIterable<Uint8Array>;
  /** Releases connections. Idempotent. */
  close(): Promise<void>;
}
