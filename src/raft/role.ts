import type { LogIndex, NodeId, RequestId, Term } from "../base/ids.ts";
import type { Progress } from "./progress/progress.ts";
import type { ReadQueue } from "./reads/read-queue.ts";
import type { Rounds } from "./reads/rounds.ts";

/** A node's role and role-specific state (paper Figure 4). Only `transitions.ts` assigns it. */
export type Role = FollowerRole | PreCandidateRole | CandidateRole | LeaderRole;

/** A learner is a follower that never campaigns. */
export interface FollowerRole {
  readonly kind: "learner" | "follower";
  readonly leaderId: NodeId | undefined;
  /** When the node will campaign unless it hears from a leader first. */
  electionDeadlineMs: number;
}

export interface PreCandidateRole {
  readonly kind: "preCandidate";
  readonly campaignTerm: Term;
  readonly votes: Map<NodeId, boolean>;
  electionDeadlineMs: number;
}

export interface CandidateRole {
  readonly kind: "candidate";
  readonly votes: Map<NodeId, boolean>;
  electionDeadlineMs: number;
}

export interface LeaderRole {
  readonly kind: "leader";
  /** Progress of all peers, including learners and members that may not know they were removed. */
  readonly progress: Map<NodeId, Progress>;
  /** The removed peers that are still in `progress`. */
  readonly departing: Map<NodeId, Departure>;
  readonly rounds: Rounds;
  readonly reads: ReadQueue;
  /** When the last round to all peers started. */
  askedAllMs: number;
  /** The last round sent only to a majority (`reads/read-rounds.ts`); initially 0. */
  narrowRound: number;
  /** The index of this term's no-op entry. Reads and commits wait until it is committed. */
  readonly noopIndex: LogIndex;
  nextHeartbeatMs: number;
  /** Total size of the entries after the commit index. */
  uncommittedBytes: number;
  transfer: Transfer | undefined;
  /** Set by sending TimeoutNow. Disables lease reads for this term (rule: leadership-transfer). */
  leaseForbidden: boolean;
  /** Rounds up to and including this one preceded a clock jump and grant no lease. */
  leaseVoidRound: number;
}

/** The state of a peer's removal. */
export interface Departure {
  /** The index of the entry that removes the peer. */
  readonly index: LogIndex;
  /** Set once the removal commits: the round that announces it, and when to drop the peer. */
  farewell?: { readonly round: number; readonly deadlineMs: number };
}

export interface Transfer {
  /** `undefined` if the leader started the transfer itself because it was removed. */
  readonly requestId: RequestId | undefined;
  readonly target: NodeId;
  readonly deadlineMs: number;
  sent: boolean;
}
