import type { LogId, NodeId, RoleKind } from "@d-engine/core";
import type { CallOptions, MemberInfo } from "../client-types.js";

/** The members of a cluster, as the node that answers knows them. */
export interface ClusterMembers {
  /** The index of the configuration's entry in the log; 0 for the first members. */
  readonly version: number;
  /** `undefined` while nobody leads who can serve. */
  readonly leaderId: NodeId | undefined;
  readonly members: readonly MemberInfo[];
}

/** The state of a node, as it reports it. */
export interface NodeReport {
  readonly nodeId: NodeId;
  readonly role: RoleKind;
  readonly term: number;
  /** Whom it follows, or itself. */
  readonly leaderId: NodeId | undefined;
  /** Whether the node leads and can serve. */
  readonly leaderReady: boolean;
  readonly lastLogIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The newest revision of its store. */
  readonly revision: number;
  readonly keys: number;
  readonly logBytes: number;
  /** The size of its newest snapshot, or 0. */
  readonly snapshotBytes: number;
  readonly leases: number;
  /** The number of open watches. */
  readonly watches: number;
  /** The time since it started. */
  readonly uptimeMs: number;
  /** Of d-engine; empty where a node does not tell it. */
  readonly version: string;
  /** Whether clients need a user. Nodes before version 0.3.0 report `false`. */
  readonly authEnabled?: boolean;
  /**
   * Whether the cluster has several members and this node has no `cluster_secret`. Authentication cannot fully
   * protect such a cluster. Nodes before version 0.3.0 report `false`.
   */
  readonly lacksClusterSecret?: boolean;
  /** What a leader knows about the other nodes. Empty for other nodes. */
  readonly peers: readonly PeerReport[];
}

/** What a leader knows about another node. */
export interface PeerReport {
  readonly id: NodeId;
  /** The newest entry that the node is known to have on its disk. */
  readonly matchIndex: number;
  /** The time since its last answer. */
  readonly silentMs: number;
}

/** A node that should join. */
export interface NewMember {
  readonly id: number;
  /** The `host:port` at which other nodes and clients reach it. */
  readonly address: string;
  /**
   * Whether the node becomes a voter once it has caught up (`promotable`) or never votes
   * (`readOnly`).
   * @defaultValue "promotable"
   */
  readonly status?: "promotable" | "readOnly" | undefined;
}

/** Options of a change of the members. */
export interface ChangeOptions extends CallOptions {
  /**
   * The `version` that the caller has seen: the change is refused with `VERSION_CONFLICT` when the
   * members are others by now.
   * @defaultValue not checked
   */
  readonly version?: number | undefined;
}

/** Options of `replaceMember`. */
export interface ReplaceOptions extends CallOptions {
  /**
   * Replaces the member even if it is running.
   * @defaultValue false
   */
  readonly force?: boolean | undefined;
  /**
   * The `host:port` of the machine. Required only if the node is not a member any more.
   * @defaultValue the address of the member
   */
  readonly address?: string | undefined;
}

/** The result of a change of members. */
export interface MembersChanged {
  /** The version of the configuration that came of it. */
  readonly version: number;
}

/** Options of what is taken of the state of one node. */
export interface SnapshotOptions extends CallOptions {
  /**
   * `linearizable` includes every write that was acknowledged before the call. `eventual` includes
   * what the node has applied, and works without a leader.
   * @defaultValue "linearizable"
   */
  readonly consistency?: "linearizable" | "eventual" | undefined;
}

/** Describes a snapshot. */
export interface SnapshotInfo {
  /** The last log entry that the snapshot includes. */
  readonly lastIncluded: LogId;
  /** The SHA-256 of the file, as 64 hexadecimal digits. */
  readonly checksum: string;
  readonly bytes: number;
}

/**
 * Manages a cluster. It works the same for an engine in this process and for a cluster on the
 * network. Changes go to the leader. If a change rejects with the outcome `unknown`, it may still
 * take effect: check `members`.
 *
 * @example
 * await using admin = connectAdmin(["127.0.0.1:9081"]);
 * const { version } = await admin.members();
 * await admin.addMember({ id: 4, address: "10.0.0.4:9081" }, { version });
 */
export interface ClusterAdmin extends AsyncDisposable {
  /**
   * Lists the members and the leader. Over the network the leader answers if there is one; an
   * engine in this process always answers itself.
   */
  members(options?: CallOptions): Promise<ClusterMembers>;
  /** Returns the state of the first node that you named. This needs no user. */
  status(options?: CallOptions): Promise<NodeReport>;
  /**
   * Adds a node as a learner. Resolves when the change is committed. Adding the same id and address
   * again is not an error.
   *
   * @throws EngineError `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`, `INVALID_REQUEST`
   */
  addMember(member: NewMember, options?: ChangeOptions): Promise<MembersChanged>;
  /**
   * Removes one or several members, all of them or none.
   *
   * @throws EngineError `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`, `INVALID_REQUEST`, and
   *   `QUORUM_AT_RISK` if no majority of the remaining voters answers
   */
  removeMember(ids: number | readonly number[], options?: ChangeOptions): Promise<MembersChanged>;
  /**
   * Lets a machine with an empty data directory take the place of a member whose directory was lost.
   * Start the machine with the settings of that member, before or after this call: it joins, and
   * votes once it has caught up. If the call fails, repeat it.
   *
   * @throws EngineError `INVALID_REQUEST` if the member is running, `QUORUM_AT_RISK` if no majority
   *   of the other voters answers, `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`; `OUTCOME_UNKNOWN` if the
   *   member is removed and perhaps not added again
   */
  replaceMember(id: number, options?: ReplaceOptions): Promise<MembersChanged>;
  /**
   * Turns one or several learners into voters, all of them or none.
   *
   * @throws EngineError `CHANGE_IN_PROGRESS`, `VERSION_CONFLICT`, `LEARNER_NOT_READY`, and
   *   `INVALID_REQUEST` for an unknown or read-only member
   */
  promoteMember(ids: number | readonly number[], options?: ChangeOptions): Promise<MembersChanged>;
  /**
   * Makes another voter the leader. Resolves when it leads.
   *
   * @throws EngineError `INVALID_REQUEST` if the node is not another voter, `CLUSTER_UNAVAILABLE`
   *   if it did not take over in time
   */
  transferLeadership(id: number, options?: CallOptions): Promise<void>;
  /** Writes a snapshot into the data directory of a node, which can then shorten its log. */
  saveSnapshot(options?: SnapshotOptions): Promise<SnapshotInfo>;
  /**
   * Downloads a backup in pieces. Write them to one file, which `d-engine snapshot restore`
   * accepts. The backup is complete only if the iteration ends without an error, because the
   * checksum comes last.
   *
   * @throws EngineError `DATA_CORRUPTION` if the bytes differ from the file on the node
   */
  downloadSnapshot(options?: SnapshotOptions): AsyncIterable<Uint8Array>;
  /** Releases connections. Idempotent. */
  close(): Promise<void>;
}
