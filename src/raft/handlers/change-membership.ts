import type { LogIndex, NodeId, RequestId } from "../../base/ids.ts";
import type { MembershipChange } from "../entry.ts";
import { changeConfiguration } from "../membership/change-configuration.ts";
import { ownerProblem, problemOf } from "../membership/check-change.ts";
import { appendChange } from "../membership/lead-membership.ts";
import { lagOf, riskOf } from "../membership/readiness.ts";
import type { RaftState } from "../state.ts";
import { acceptingLeader } from "./accepting-leader.ts";

/**
 * Proposes a membership change (thesis §4). Only one may be pending, and none before this leader's
 * noop is committed. Otherwise two leaders could each make a single change, producing
 * configurations whose majorities do not overlap (rule: membership-changes).
 */
export function onChangeMembership(
  node: RaftState,
  requestId: RequestId,
  change: MembershipChange,
  version: LogIndex | undefined,
): void {
  const leader = acceptingLeader(node, requestId);
  if (leader === undefined) return;
  if (change.kind === "leaveJoint") {
    const message = "a joint configuration can be ended only by its leader";
    node.refuse(requestId, "INVALID_REQUEST", message);
    return;
  }
  if (node.commitIndex < leader.noopIndex) {
    const message = `the leader has not yet committed entry ${leader.noopIndex}, the first of its term`;
    node.refuse(requestId, "CLUSTER_UNAVAILABLE", message);
    return;
  }
  if (node.changeOutstanding) {
    node.refuse(requestId, "CHANGE_IN_PROGRESS", describeOutstanding(node));
    return;
  }
  const current = node.configuration;
  if (version !== undefined && version !== current.logId.index) {
    const message = `the membership is at version ${current.logId.index}, but the change expects version ${version}`;
    node.refuse(requestId, "VERSION_CONFLICT", message);
    return;
  }
  const problem = problemOf(current, change) ?? ownerProblem(current, change, node.movedTo);
  if (problem !== undefined) {
    node.refuse(requestId, "INVALID_REQUEST", problem);
    return;
  }
  for (const id of promotedBy(change)) {
    const lag = lagOf(node, leader, id);
    if (lag === undefined) continue;
    node.refuse(requestId, "LEARNER_NOT_READY", lag);
    return;
  }
  const logId = { term: node.term, index: node.log.nextIndex };
  const risk = riskOf(node, leader, changeConfiguration(current, change, logId));
  if (risk !== undefined) {
    node.refuse(requestId, "QUORUM_AT_RISK", risk);
    return;
  }
  const first = appendChange(node, leader, change);
  node.outbox.reply({ kind: "proposed", requestId, term: node.term, first });
}

function describeOutstanding(node: RaftState): string {
  const { logId, outgoingVoters } = node.configuration;
  if (outgoingVoters === undefined) {
    return `the change at index ${logId.index} is not committed yet`;
  }
  const voters = `${outgoingVoters.join(", ")} to ${node.voters.incoming.join(", ")}`;
  return `the change of voters from ${voters} at index ${logId.index} is not completed yet`;
}

function promotedBy(change: MembershipChange): readonly NodeId[] {
  if (change.kind === "promoteLearner") return [change.nodeId];
  return change.kind === "batchPromote" ? change.nodeIds : [];
}
