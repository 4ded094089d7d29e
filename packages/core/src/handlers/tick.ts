import type { RoleChangeCause } from "../effects.js";
import { assertNever } from "../invariant.js";
import { promoteLearners, tendMembership } from "../membership/lead-membership.js";
import { allVoters } from "../quorum/voter-sets.js";
import { awaitsNarrowRound } from "../reads/read-rounds.js";
import { beginRound, spreadCommit } from "../replication.js";
import type { LeaderRole } from "../role.js";
import type { RaftState } from "../state.js";
import { heardByQuorumMs } from "../tick-due.js";
import { becomeFollower, becomePreCandidate, listed } from "../transitions.js";
import { expireTransfer } from "./transfer.js";

/** Looks at the clock: elections, heartbeats, check-quorum, and what has waited too long. */
export function onTick(node: RaftState): void {
  if (node.promiseToSaveMs !== node.promiseIssuedMs) node.saveHardState();
  if (node.handedToApply < node.commitIndex) node.handOutCommitted();
  expireTransfer(node);
  expireForwardedReads(node);
  const { role } = node;
  switch (role.kind) {
    case "learner":
      return;
    case "follower":
    case "preCandidate":
    case "candidate":
      if (node.mayCampaign && node.nowMs >= role.electionDeadlineMs) becomePreCandidate(node);
      return;
    case "leader":
      lead(node, role);
      return;
    default:
      assertNever(role);
  }
}

function lead(node: RaftState, leader: LeaderRole): void {
  // Check-quorum: a leader that a majority may have left must not answer for it (scenario 7).
  const heardMs = heardByQuorumMs(node, leader);
  if (node.nowMs - heardMs > node.options.electionTimeoutMs) {
    becomeFollower(node, node.term, undefined, quorumLost(node, leader));
    return;
  }
  if (node.nowMs >= leader.nextHeartbeatMs || awaitsNarrowRound(leader)) beginRound(node, leader);
  else spreadCommit(node, leader);
  tendMembership(node, leader);
  promoteLearners(node, leader);
}

function quorumLost(
  { id, nowMs, voters, options }: RaftState,
  leader: LeaderRole,
): RoleChangeCause {
  const { electionTimeoutMs } = options;
  const heard = allVoters(voters).filter((voter) => {
    const peer = leader.progress.get(voter);
    return voter !== id && peer !== undefined && nowMs - peer.heardMs <= electionTimeoutMs;
  });
  const only = heard.length === 0 ? "nobody" : `only ${listed(heard)}`;
  const reason = `no majority heard within ${electionTimeoutMs} ms: ${only}`;
  return { code: "quorumLost", reason };
}

function expireForwardedReads(node: RaftState): void {
  const timeoutMs = node.options.electionTimeoutMs;
  for (const read of node.forwardedReads.takeOlder(node.nowMs - timeoutMs)) {
    const message = `leader ${read.leaderId} did not answer within ${timeoutMs} ms`;
    node.refuse(read.requestId, "CLUSTER_UNAVAILABLE", message);
  }
}
