import type { NodeId, RequestId } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { TimeoutNow } from "../message.ts";
import { isVoter } from "../quorum/voter-sets.ts";
import { replicateTo } from "../replication.ts";
import type { LeaderRole } from "../role.ts";
import type { RaftState } from "../state.ts";
import { becomeCandidate, becomeFollower } from "../transitions.ts";

/**
 * Transfers leadership to another voter (thesis §3.10): stops accepting proposals, brings the
 * target up to date, and sends it TimeoutNow. If that does not succeed within an election timeout,
 * the leader accepts proposals again.
 */
export function onTransfer(node: RaftState, requestId: RequestId, target: NodeId): void {
  const leader = node.role;
  if (leader.kind !== "leader") {
    node.refuse(requestId, "NOT_LEADER", `node ${node.id} is a ${leader.kind}`);
    return;
  }
  if (leader.transfer !== undefined) {
    const pendingTarget = leader.transfer.target;
    node.refuse(
      requestId,
      "RATE_LIMITED",
      `leadership is already being transferred to ${pendingTarget}`,
    );
    return;
  }
  if (target === node.id || !isVoter(node.voters, target)) {
    node.refuse(
      requestId,
      "INVALID_REQUEST",
      `cannot transfer leadership to node ${target}: it is not another voter`,
    );
    return;
  }
  beginTransfer(node, leader, target, requestId);
}

/** `requestId` is `undefined` for a removed leader, which steps down even if the transfer fails. */
export function beginTransfer(
  node: RaftState,
  leader: LeaderRole,
  target: NodeId,
  requestId: RequestId | undefined,
): void {
  const progress = leader.progress.get(target);
  invariant(progress !== undefined, () => `no progress is tracked for transfer target ${target}`);
  const deadlineMs = node.nowMs + node.options.electionTimeoutMs;
  leader.transfer = { requestId, target, deadlineMs, sent: false };
  replicateTo(node, leader, target, progress);
  offerLeadership(node, leader);
}

/** Sends TimeoutNow once the target has the whole log. */
export function offerLeadership(node: RaftState, leader: LeaderRole): void {
  const { transfer } = leader;
  if (transfer === undefined || transfer.sent) return;
  const progress = leader.progress.get(transfer.target);
  if (progress === undefined || progress.matchIndex < node.log.lastIndex) return;
  transfer.sent = true;
  // The target can now win an election despite leader stickiness. The message may be delayed, so
  // the lease is unsafe for the rest of the term (rule: leadership-transfer).
  leader.leaseForbidden = true;
  node.post(transfer.target, { kind: "timeoutNow", term: node.term });
}

/**
 * Campaigns immediately, without a pre-vote. A request from a different term is stale and ignored.
 */
export function onTimeoutNow(node: RaftState, from: NodeId, request: TimeoutNow): void {
  const { role } = node;
  const meant = request.term === node.term && role.kind === "follower" && role.leaderId === from;
  if (!meant || !node.isVoter) return;
  becomeCandidate(node, {
    code: "transfer",
    reason: `node ${from} transferred leadership to this node`,
  });
}

/** Aborts a transfer that has timed out, so that proposals are accepted again. */
export function expireTransfer(node: RaftState): void {
  const leader = node.role.kind === "leader" ? node.role : undefined;
  const transfer = leader?.transfer ?? node.transferAwaited;
  if (transfer === undefined || node.nowMs < transfer.deadlineMs) return;
  if (leader !== undefined) leader.transfer = undefined;
  node.transferAwaited = undefined;
  const { requestId, target } = transfer;
  const outcome = `node ${target} did not take over within ${node.options.electionTimeoutMs} ms`;
  if (requestId !== undefined) {
    node.refuse(requestId, "CLUSTER_UNAVAILABLE", outcome);
    return;
  }
  const reason = `removed by entry ${node.configuration.logId.index}, and ${outcome}`;
  becomeFollower(node, node.term, undefined, { code: "removed", reason });
}

/** Settles a pending transfer on hearing from a new leader, whether or not that is the target. */
export function settleTransfer(node: RaftState, leaderId: NodeId): void {
  const transfer = node.transferAwaited;
  if (transfer === undefined) return;
  node.transferAwaited = undefined;
  const { requestId, target } = transfer;
  if (requestId === undefined) return;
  if (leaderId === target) node.outbox.reply({ kind: "transferred", requestId, target });
  else
    node.refuse(
      requestId,
      "LEADER_CHANGED",
      `node ${leaderId} became the leader instead of node ${target}`,
    );
}
