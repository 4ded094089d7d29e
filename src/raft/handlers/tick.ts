import { assertNever } from "../../base/invariant.ts";
import type { RoleChangeCause } from "../effects.ts";
import { advanceMembership, promoteLearners } from "../membership/lead-membership.ts";
import { allVoters } from "../quorum/voter-sets.ts";
import { awaitsNarrowRound } from "../reads/read-rounds.ts";
import { beginRound, broadcastCommit } from "../replication.ts";
import type { LeaderRole } from "../role.ts";
import type { RaftState } from "../state.ts";
import { heardByQuorumMs } from "../tick-due.ts";
import { becomeFollower, becomePreCandidate, listed } from "../transitions.ts";
import { expireTransfer } from "./transfer.ts";

/** Runs time-based work: elections, heartbeats, check-quorum and request timeouts. */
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
      if (node.campaignsOnTimeout && node.nowMs >= role.electionDeadlineMs)
        becomePreCandidate(node);
      return;
    case "leader":
      lead(node, role);
      return;
    default:
      assertNever(role);
  }
}

function lead(node: RaftState, leader: LeaderRole): void {
  // Check-quorum: step down if a majority may have moved on to another leader.
  const heardMs = heardByQuorumMs(node, leader);
  if (node.nowMs - heardMs > node.options.electionTimeoutMs) {
    becomeFollower(node, node.term, undefined, quorumLost(node, leader));
    return;
  }
  if (node.nowMs >= leader.nextHeartbeatMs || awaitsNarrowRound(leader)) beginRound(node, leader);
  else broadcastCommit(node, leader);
  advanceMembership(node, leader);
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
  const only = heard.length === 0 ? "no other voter" : `only ${listed(heard)}`;
  const reason = `no majority heard from within ${electionTimeoutMs} ms: ${only} responded`;
  return { code: "quorumLost", reason };
}

function expireForwardedReads(node: RaftState): void {
  const timeoutMs = node.options.electionTimeoutMs;
  for (const read of node.forwardedReads.takeOlder(node.nowMs - timeoutMs)) {
    const message = `leader ${read.leaderId} did not respond within ${timeoutMs} ms`;
    node.refuse(read.requestId, "CLUSTER_UNAVAILABLE", message);
  }
}
