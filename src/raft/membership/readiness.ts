import type { NodeId } from "../../base/ids.ts";
import { allVoters, quorumValue, voterSetsOf } from "../quorum/voter-sets.ts";
import type { LeaderRole } from "../role.ts";
import type { RaftState } from "../state.ts";
import type { MembershipConfiguration } from "./configuration.ts";

/**
 * Returns why promoting this learner would stall writes, or `undefined` if it is ready. A learner
 * that has never responded counts as lagging, however short the log is.
 */
export function lagOf(node: RaftState, leader: LeaderRole, id: NodeId): string | undefined {
  const { promotionLagMax } = node.options;
  const progress = leader.progress.get(id);
  if (progress === undefined || progress.matchIndex === 0)
    return `node ${id} has not responded yet`;
  // A node refuses to vote until its log contains the entry that admitted it. Having the current
  // configuration guarantees that.
  if (progress.matchIndex < node.configuration.logId.index) {
    return `node ${id} has not received the configuration at index ${node.configuration.logId.index}`;
  }
  if (progress.state === "snapshot") return `node ${id} is still receiving a snapshot`;
  const silentMs = silenceOf(node, leader, id);
  if (silentMs > node.options.electionTimeoutMs) {
    return `node ${id} has not responded for ${Math.floor(silentMs)} ms`;
  }
  const lag = node.log.lastIndex - progress.matchIndex;
  if (lag <= promotionLagMax) return undefined;
  return `node ${id} is ${lag} entries behind, more than the ${promotionLagMax} allowed (promotionLagMax)`;
}

/**
 * Returns why `next` would leave this leader without a responsive majority in one of its halves, or
 * `undefined` if it is safe.
 */
export function riskOf(
  node: RaftState,
  leader: LeaderRole,
  next: MembershipConfiguration,
): string | undefined {
  const { electionTimeoutMs } = node.options;
  const voters = voterSetsOf(next);
  const heard = quorumValue(voters, (id) => -silenceOf(node, leader, id));
  if (-heard <= electionTimeoutMs) return undefined;
  const all = allVoters(voters);
  const silent = all.filter((id) => silenceOf(node, leader, id) > electionTimeoutMs);
  return (
    `the change would leave voters ${all.join(", ")} without a majority: ` +
    `${silent.join(", ")} did not respond within ${electionTimeoutMs} ms`
  );
}

/** Milliseconds since the peer last responded in this term. */
export function silenceOf(node: RaftState, leader: LeaderRole, id: NodeId): number {
  if (id === node.id) return 0;
  return node.nowMs - (leader.progress.get(id)?.heardMs ?? Number.NEGATIVE_INFINITY);
}
