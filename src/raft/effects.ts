import type { EngineErrorCode } from "../base/errors.ts";
import type { BatchId, LogId, LogIndex, NodeId, RequestId, Term } from "../base/ids.ts";
import type { Entry, MembershipChange } from "./entry.ts";
import type { MembershipConfiguration } from "./membership/configuration.ts";
import type { Envelope, InstallSnapshot, InstallSnapshotResponse, Message } from "./message.ts";

/**
 * State that must be durable before a node responds to any message (paper Figure 2). It includes
 * the election timeout because a leader's lease may depend on it.
 */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | undefined;
  /** The minimum election timeout that this node has promised its peers, in milliseconds. */
  readonly minElectionTimeoutMs: number;
}

/** An event for the core to process. The driver reads `nowMs` when it dequeues the event. */
export type Input = { readonly nowMs: number } & InputEvent;

export type InputEvent =
  /** Time has passed. The driver should tick at least ten times per heartbeat interval. */
  | { readonly kind: "tick" }
  | { readonly kind: "receive"; readonly from: NodeId; readonly message: Message }
  /** Proposes commands. A single `proposed` or `refused` reply covers all of them. */
  | {
      readonly kind: "propose";
      readonly requestId: RequestId;
      readonly commands: readonly Uint8Array[];
    }
  /** Requests a read index for a linearizable read. The reply is `readIndex` or `refused`. */
  | { readonly kind: "read"; readonly requestId: RequestId }
  /** This batch and all earlier batches are durable. */
  | { readonly kind: "persisted"; readonly batch: BatchId }
  /** All entries up to `upTo` are applied. Ignored if an installed snapshot is already past it. */
  | { readonly kind: "applied"; readonly upTo: LogIndex }
  /** The entries requested by `Effects.readLog`, or `undefined` if the read failed. */
  | {
      readonly kind: "logRead";
      readonly peer: NodeId;
      readonly from: LogIndex;
      readonly entries: readonly Entry[] | undefined;
    }
  /** The transport lost its connection to the peer, so in-flight messages may have been lost. */
  | { readonly kind: "unreachable"; readonly peer: NodeId }
  | { readonly kind: "transfer"; readonly requestId: RequestId; readonly target: NodeId }
  /**
   * Proposes a membership change. The reply is `proposed` or `refused`. If `version` is given, the
   * change is refused unless it is the index of the current configuration entry.
   */
  | {
      readonly kind: "changeMembership";
      readonly requestId: RequestId;
      readonly change: MembershipChange;
      readonly version: LogIndex | undefined;
    }
  /** A durable snapshot covers the log through `base`, so those entries will be deleted. */
  | { readonly kind: "compact"; readonly base: LogId }
  /** A received snapshot is durable and ready to install. The reply is `installed` or `refused`. */
  | {
      readonly kind: "snapshotReceived";
      readonly requestId: RequestId;
      readonly lastIncluded: LogId;
      readonly configuration: MembershipConfiguration;
    }
  /**
   * Reports snapshot download progress for the sender. `nextChunk` is the first chunk still needed.
   */
  | {
      readonly kind: "snapshotProgress";
      readonly to: NodeId;
      readonly lastIncluded: LogId;
      readonly nextChunk: number;
    }
  /** A transfer requested by `Effects.snapshots` has succeeded or failed. */
  | {
      readonly kind: "snapshotSent";
      readonly peer: NodeId;
      /** The last entry of the snapshot the peer installed; `undefined` if the transfer failed. */
      readonly lastIncluded: LogId | undefined;
    }
  /**
   * The wall and monotonic clocks diverged. The machine may have slept, so any lease is invalid.
   */
  | { readonly kind: "clockJump" }
  /**
   * This node may have lost a data directory with which it voted in terms up to `term`, so it must
   * not vote in those terms. It still accepts entries from the leader of `term`. If
   * `peerHasEntries`, it may also have helped to commit those, so until further notice it supports no
   * candidate with an empty log, including itself. The same goes for a log that is behind
   * `logFloor`.
   */
  | {
      readonly kind: "abstain";
      readonly term: Term;
      readonly peerHasEntries?: boolean;
      readonly logFloor?: LogId | undefined;
    };

/**
 * The driver's work after a step. The order within each field must be preserved. `send` and `apply`
 * need not wait for the disk; `sendAfterPersist` must wait until `batch` is durable.
 */
export interface Effects {
  /**
   * The id of the batch formed by `hardState` and `append`. Unchanged if there is nothing to write.
   */
  readonly batch: BatchId;
  readonly hardState: HardState | undefined;
  /** Entries to append, replacing any existing entries from `append[0].index` onward. */
  readonly append: readonly Entry[];
  /**
   * Resets the log so that it is empty after this position. Written with `batch`, before `append`.
   */
  readonly resetLog: LogId | undefined;
  readonly send: readonly Envelope[];
  /** Messages to send once `batch` and all earlier batches are durable. */
  readonly sendAfterPersist: readonly Envelope[];
  /** Committed entries to apply, in log order, without gaps or duplicates. */
  readonly apply: readonly Entry[];
  readonly replies: readonly Reply[];
  /** Requests for entries that are no longer cached. The driver responds with `logRead`. */
  readonly readLog: readonly LogReadRequest[];
  readonly snapshots: readonly SnapshotWork[];
  /** Set when the configuration changed through an append, a rollback or a snapshot install. */
  readonly configuration: MembershipConfiguration | undefined;
  /** Set when the role, term or known leader changed in this step. */
  readonly roleChange: RoleChange | undefined;
  /** A follower that has lost entries it previously acknowledged to this leader. */
  readonly lostLog?: NodeId | undefined;
}

export interface LogReadRequest {
  readonly peer: NodeId;
  /** The first index to read. */
  readonly from: LogIndex;
  /** One past the last index to read. */
  readonly to: LogIndex;
  readonly bytesMax: number;
}

/** Snapshot transfer work. The core only directs transfers; the driver moves the data. */
export type SnapshotWork =
  /**
   * Send a snapshot to a peer that needs compacted entries. The driver responds with
   * `snapshotSent`. If a transfer to the peer is already running, its result is the response.
   */
  | { readonly kind: "send"; readonly peer: NodeId }
  /** Chunks from the current leader. The driver responds with `snapshotProgress`. */
  | { readonly kind: "chunks"; readonly from: NodeId; readonly message: InstallSnapshot }
  /**
   * A peer's response to chunks in the current term. Ignored if no transfer to the peer is running.
   */
  | {
      readonly kind: "answer";
      readonly from: NodeId;
      readonly message: InstallSnapshotResponse;
    };

/**
 * The node's role after this step. If it changed several times, only the last change is reported.
 */
export interface RoleChange extends RoleChangeCause {
  readonly role: RoleKind;
  readonly term: Term;
  readonly leaderId: NodeId | undefined;
}

/** Why the role changed, as a code and as human-readable text. */
export interface RoleChangeCause {
  readonly code: RoleChangeCode;
  /** A description with the relevant nodes, entries and timings. */
  readonly reason: string;
}

export type RoleChangeCode =
  /** The election timeout elapsed without contact from a leader, so the node starts a pre-vote. */
  | "electionTimeout"
  | "preVoteWon"
  | "preVoteRefused"
  /** The previous leader asked this node to take over. */
  | "transfer"
  | "elected"
  | "electionLost"
  /** The node yielded to a competing candidate, by voting for it or letting it go first. */
  | "rival"
  | "leaderHeard"
  | "higherTerm"
  /** The leader stopped hearing from a majority. */
  | "quorumLost"
  /** A configuration change made the node a voter, made it a non-voter, or removed it as leader. */
  | "promoted"
  | "demoted"
  | "removed";

export type RoleKind = "learner" | "follower" | "preCandidate" | "candidate" | "leader";

/** The reply to a driver request. Every request gets exactly one. */
export type Reply =
  /**
   * The commands were appended to the leader's log starting at `first`, but are not committed yet.
   */
  | {
      readonly kind: "proposed";
      readonly requestId: RequestId;
      readonly term: Term;
      readonly first: LogIndex;
    }
  /** A read that began before this reply may be served once `index` is applied locally. */
  | { readonly kind: "readIndex"; readonly requestId: RequestId; readonly index: LogIndex }
  /** The target is now the leader, and this node follows it. */
  | { readonly kind: "transferred"; readonly requestId: RequestId; readonly target: NodeId }
  /** The driver must restore the snapshot into the state machine before applying anything else. */
  | {
      readonly kind: "installed";
      readonly requestId: RequestId;
      readonly lastIncluded: LogId;
    }
  /** The request had no effect and never will. */
  | { readonly kind: "refused"; readonly requestId: RequestId; readonly refusal: Refusal };

export interface Refusal {
  readonly code: RefusalCode;
  /** The leader at the time of the refusal, if known. */
  readonly leaderId: NodeId | undefined;
  readonly message: string;
}

export type RefusalCode = Extract<
  EngineErrorCode,
  | "NOT_LEADER"
  | "RATE_LIMITED"
  | "CLUSTER_UNAVAILABLE"
  | "INVALID_REQUEST"
  | "LEADER_CHANGED"
  | "CHANGE_IN_PROGRESS"
  | "VERSION_CONFLICT"
  | "LEARNER_NOT_READY"
  | "QUORUM_AT_RISK"
>;
