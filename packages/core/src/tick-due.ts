import { quorumValue } from "./quorum/voter-sets.js";
import { awaitsNarrowRound } from "./reads/read-rounds.js";
import type { LeaderRole } from "./role.js";
import type { RaftState } from "./state.js";

/**
 * When the next tick has something to do, unless another input changes that; `nowMs` or less when it
 * has already. What is left out can wait for any of the few ticks that come in each election timeout all the
 * same: a learner to promote, a read that its leader does not answer.
 */
export function tickDueMs(node: RaftState): number {
  const { role, nowMs } = node;
  if (node.promiseToSaveMs !== node.promiseIssuedMs || node.handedToApply < node.commitIndex) {
    return nowMs;
  }
  if (role.kind === "learner") return Number.POSITIVE_INFINITY;
  if (role.kind !== "leader") {
    return node.mayCampaign ? role.electionDeadlineMs : Number.POSITIVE_INFINITY;
  }
  if (owesMembers(node, role) || awaitsNarrowRound(role)) return nowMs;
  if (role.progress.size === 0) return Number.POSITIVE_INFINITY;
  const quorumUntilMs = heardByQuorumMs(node, role) + node.options.electionTimeoutMs;
  return Math.min(role.nextHeartbeatMs, quorumUntilMs, role.transfer?.deadlineMs ?? quorumUntilMs);
}

/** When a majority was last heard: by a leader, who hears itself all the time. */
export function heardByQuorumMs(node: RaftState, leader: LeaderRole): number {
  return quorumValue(node.voters, (id) =>
    id === node.id ? node.nowMs : (leader.progress.get(id)?.heardMs ?? Number.NEGATIVE_INFINITY),
  );
}

/** Word of a commit, or the end of a change of the members. */
function owesMembers(node: RaftState, leader: LeaderRole): boolean {
  if (leader.departing.size > 0 || node.changeOutstanding || !node.isVoter) return true;
  for (const { matchIndex, sentCommit } of leader.progress.values()) {
    if (sentCommit < matchIndex && sentCommit < node.commitIndex) return true;
  }
  return false;
}
