import type { LogIndex, NodeId } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import { type ConfigPayload, entryBytes, type MembershipChange } from "../entry.ts";
import { beginTransfer } from "../handlers/transfer.ts";
import { beginRound, replicateToAll } from "../replication.ts";
import type { LeaderRole } from "../role.ts";
import type { RaftState } from "../state.ts";
import { followConfiguration } from "./follow-configuration.ts";
import { lagOf, silenceOf } from "./readiness.ts";

/** Appends a validated change, which takes effect immediately (paper §6). */
export function appendChange(
  node: RaftState,
  leader: LeaderRole,
  change: MembershipChange,
): LogIndex {
  const payload: ConfigPayload = { kind: "config", change };
  const entry = { index: node.log.nextIndex, term: node.term, payload };
  node.append([entry]);
  leader.uncommittedBytes += entryBytes(entry);
  followConfiguration(node);
  replicateToAll(node, leader);
  return entry.index;
}

/**
 * Follows up on a committed configuration: drops removed peers, leaves a joint configuration (even
 * one inherited from another leader), or transfers leadership if this node was removed. No change
 * is made before the leader's noop commits.
 */
export function advanceMembership(node: RaftState, leader: LeaderRole): void {
  if (leader.departing.size > 0) dismissRemoved(node, leader);
  if (!mayChange(node, leader)) return;
  if (node.configuration.outgoingVoters !== undefined) {
    appendChange(node, leader, { kind: "leaveJoint" });
  } else if (!node.isVoter) {
    beginTransfer(node, leader, successorOf(node, leader), undefined);
  }
}

/**
 * Promotes a ready `prompt` learner, or else as many ready learners as possible while keeping the
 * number of voters odd. All of them have responded recently, so the quorum is not at risk.
 */
export function promoteLearners(node: RaftState, leader: LeaderRole): void {
  if (node.changeOutstanding || !mayChange(node, leader)) return;
  const ready = readyLearners(node, leader);
  const nodeId = ready.find((id) => node.promotionOf(id) === "prompt");
  if (nodeId !== undefined) {
    appendChange(node, leader, { kind: "promoteLearner", nodeId, status: "active" });
    return;
  }
  if (!node.options.autoPromote) return;
  const voters = node.voters.incoming.length;
  const count = (voters + ready.length) % 2 === 1 ? ready.length : ready.length - 1;
  if (count < 1) return;
  const nodeIds = ready.slice(0, count).sort((a, b) => a - b);
  appendChange(node, leader, { kind: "batchPromote", nodeIds, status: "active" });
}

/**
 * Returns the learners that are ready for automatic promotion, best first. Prefers the zone with
 * the fewest voters (counting learners earlier in the list), then the most up-to-date log, then the
 * lowest id.
 */
export function readyLearners(node: RaftState, leader: LeaderRole): readonly NodeId[] {
  const left = node.configuration.members
    .filter(({ id, status }) => status === "promotable" && lagOf(node, leader, id) === undefined)
    .map((member) => member.id)
    .filter((id) => (node.promotionOf(id) ?? "manual") !== "manual")
    .sort((a, b) => matchOf(leader, b) - matchOf(leader, a) || a - b);
  const zones = node.voters.incoming.map(node.zoneOf);
  const votersInZoneOf = (id: NodeId): number => {
    const zone = node.zoneOf(id);
    return zones.filter((other) => other === zone).length;
  };
  const ordered: NodeId[] = [];
  while (left.length > 0) {
    const next = left.reduce((a, b) => (votersInZoneOf(b) < votersInZoneOf(a) ? b : a));
    left.splice(left.indexOf(next), 1);
    ordered.push(next);
    zones.push(node.zoneOf(next));
  }
  return ordered;
}

/**
 * Whether the leader's noop and current configuration are committed and no transfer is in progress.
 */
function mayChange(node: RaftState, leader: LeaderRole): boolean {
  return (
    node.commitIndex >= leader.noopIndex &&
    !node.configurationPending &&
    leader.transfer === undefined
  );
}

/**
 * Sends each removed peer its removal entry and the commit of that entry. The peer is dropped once
 * it acknowledges both, or after an election timeout.
 */
function dismissRemoved(node: RaftState, leader: LeaderRole): void {
  const fresh = [...leader.departing.values()].filter(
    ({ index, farewell }) => farewell === undefined && index <= node.commitIndex,
  );
  if (fresh.length > 0) beginRound(node, leader);
  const round = leader.rounds.current;
  const deadlineMs = node.nowMs + node.options.electionTimeoutMs;
  for (const departure of fresh) departure.farewell = { round, deadlineMs };
  for (const [peer, { index, farewell }] of leader.departing) {
    if (farewell === undefined) continue;
    const progress = leader.progress.get(peer);
    invariant(progress !== undefined, () => `no progress is tracked for departing node ${peer}`);
    const knows = progress.matchIndex >= index && progress.ackedRound >= farewell.round;
    if (!knows && node.nowMs < farewell.deadlineMs) continue;
    leader.departing.delete(peer);
    leader.progress.delete(peer);
  }
}

/** Picks the voter with the longest log, preferring voters that have responded recently. */
function successorOf(node: RaftState, leader: LeaderRole): NodeId {
  const { incoming } = node.voters;
  const responsive = incoming.filter(
    (id) => silenceOf(node, leader, id) <= node.options.electionTimeoutMs,
  );
  const [first] = [...(responsive.length > 0 ? responsive : incoming)].sort(
    (a, b) => matchOf(leader, b) - matchOf(leader, a) || a - b,
  );
  invariant(first !== undefined, "the configuration has no voters");
  return first;
}

function matchOf(leader: LeaderRole, id: NodeId): LogIndex {
  return leader.progress.get(id)?.matchIndex ?? (0 as LogIndex);
}
