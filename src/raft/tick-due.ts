import { quorumValue } from "./quorum/voter-sets.ts";
import { awaitsNarrowRound } from "./reads/read-rounds.ts";
import type { LeaderRole } from "./role.ts";
import type { RaftState } from "./state.ts";

/**
 * Returns when the next tick has work to do, unless another input changes that. A value up to
 * `nowMs` means now. Learner promotion and expiry of forwarded reads are not considered, since they
 * can wait for the few ticks that occur in every election timeout anyway.
 */
export function tickDueMs(node: RaftState): number {
  const { role, nowMs } = node;
  if (node.promiseToSaveMs !== node.promiseIssuedMs || node.handedToApply < node.commitIndex) {
    return nowMs;
  }
  if (role.kind === "learner") return Number.POSITIVE_INFINITY;
  if (role.kind !== "leader") {
    return node.campaignsOnTimeout ? role.electionDeadlineMs : Number.POSITIVE_INFINITY;
  }
  // Without peers, a membership change needs no tick: it advances when its entry is durable.
  if (role.progress.size === 0) return Number.POSITIVE_INFINITY;
  if (hasPendingPeerWork(node, role) || awaitsNarrowRound(role)) return nowMs;
  const quorumUntilMs = heardByQuorumMs(node, role) + node.options.electionTimeoutMs;
  return Math.min(role.nextHeartbeatMs, quorumUntilMs, role.transfer?.deadlineMs ?? quorumUntilMs);
}

/** When the leader last heard from a quorum, counting itself as always present. */
export function heardByQuorumMs(node: RaftState, leader: LeaderRole): number {
  return quorumValue(node.voters, (id) =>
    id === node.id ? node.nowMs : (leader.progress.get(id)?.heardMs ?? Number.NEGATIVE_INFINITY),
  );
}

/** Whether the leader still has to announce a commit or finish a membership change. */
function hasPendingPeerWork(node: RaftState, leader: LeaderRole): boolean {
  if (leader.departing.size > 0 || node.changeOutstanding || !node.isVoter) return true;
  for (const { matchIndex, sentCommit } of leader.progress.values()) {
    if (sentCommit < matchIndex && sentCommit < node.commitIndex) return true;
  }
  return false;
}
