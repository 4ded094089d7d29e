import type { LogId, LogIndex, NodeId, Term } from "../base/ids.ts";
import type { RoleKind } from "./effects.ts";
import type { MembershipConfiguration } from "./membership/configuration.ts";
import type { Progress, ReplicationState } from "./progress/progress.ts";
import { majorityOf } from "./quorum/majority.ts";
import type { LeaderRole } from "./role.ts";
import type { RaftState } from "./state.ts";

/** A point-in-time copy of a node's state, for display, metrics and checks. */
export interface RaftStatus {
  readonly id: NodeId;
  readonly role: RoleKind;
  readonly term: Term;
  readonly votedFor: NodeId | undefined;
  readonly leaderId: NodeId | undefined;
  /** Whether this node is the leader and has applied its noop, so it can serve reads and writes. */
  readonly leaderReady: boolean;
  readonly base: LogId;
  readonly last: LogId;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly durableIndex: LogIndex;
  /** The configuration in effect: the latest in the log, committed or not. */
  readonly configuration: MembershipConfiguration;
  /** The latest configuration that this node knows to be committed. */
  readonly committedConfiguration: MembershipConfiguration;
  /** Whether a change is uncommitted or the configuration is joint, which blocks other changes. */
  readonly changeOutstanding: boolean;
  readonly peers: readonly PeerStatus[];
  /**
   * On a leader, how many more voters can fail before the quorum is lost. Counts voters that
   * responded within the last election timeout.
   */
  readonly spareVoters: number | undefined;
  readonly pendingReads: number;
  readonly uncommittedBytes: number;
  readonly cachedBytes: number;
  readonly droppedMessages: number;
}

/** A peer's replication progress, as seen by the leader. */
export interface PeerStatus {
  readonly id: NodeId;
  readonly state: ReplicationState;
  readonly matchIndex: LogIndex;
  readonly nextIndex: LogIndex;
  readonly inflightMessages: number;
  readonly inflightBytes: number;
  /** Milliseconds since the peer last responded. */
  readonly silentMs: number;
}

export function statusOf(node: RaftState): RaftStatus {
  const leader = node.role.kind === "leader" ? node.role : undefined;
  return {
    id: node.id,
    role: node.role.kind,
    term: node.term,
    votedFor: node.votedFor,
    leaderId: node.leaderId,
    leaderReady: leader !== undefined && node.appliedIndex >= leader.noopIndex,
    base: node.log.base,
    last: node.log.last,
    commitIndex: node.commitIndex,
    appliedIndex: node.appliedIndex,
    durableIndex: node.durability.index,
    configuration: node.configuration,
    committedConfiguration: node.committedConfiguration,
    changeOutstanding: node.changeOutstanding,
    peers: leader === undefined ? [] : peerStatuses(node, leader.progress),
    spareVoters: leader === undefined ? undefined : spareVotersOf(node, leader),
    pendingReads: (leader?.reads.size ?? 0) + node.forwardedReads.size,
    uncommittedBytes: leader?.uncommittedBytes ?? 0,
    cachedBytes: node.log.cachedBytes,
    droppedMessages: node.droppedMessages,
  };
}

function spareVotersOf({ id, nowMs, voters, options }: RaftState, leader: LeaderRole): number {
  const isHeard = (voter: NodeId): boolean => {
    const heardMs = voter === id ? nowMs : leader.progress.get(voter)?.heardMs;
    return heardMs !== undefined && nowMs - heardMs <= options.electionTimeoutMs;
  };
  const spareOf = (half: readonly NodeId[]): number =>
    half.length === 0
      ? Number.POSITIVE_INFINITY
      : half.filter(isHeard).length - majorityOf(half.length);
  return Math.max(0, Math.min(spareOf(voters.incoming), spareOf(voters.outgoing)));
}

function peerStatuses(node: RaftState, progress: ReadonlyMap<NodeId, Progress>): PeerStatus[] {
  const statuses: PeerStatus[] = [];
  for (const [id, peer] of progress) {
    statuses.push({
      id,
      state: peer.state,
      matchIndex: peer.matchIndex,
      nextIndex: peer.nextIndex,
      inflightMessages: peer.inflight.count,
      inflightBytes: peer.inflight.bytes,
      silentMs: node.nowMs - peer.heardMs,
    });
  }
  return statuses;
}
