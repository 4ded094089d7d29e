import type { LogId, NodeId } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";
import type { MembershipChange } from "../entry.ts";
import { problemOf } from "./check-change.ts";
import type { Member, MembershipConfiguration } from "./configuration.ts";

/**
 * Computes the configuration that results from a change. It is deterministic: the leader uses it to
 * preview a change, and every node uses it on append and on apply.
 *
 * Changing several voters produces a joint configuration (paper §6), which `leaveJoint` ends.
 *
 * @throws InvariantViolation if the change is invalid in `configuration`, since no leader would
 *   have proposed it
 */
export function changeConfiguration(
  configuration: MembershipConfiguration,
  change: MembershipChange,
  logId: LogId,
): MembershipConfiguration {
  const problem = problemOf(configuration, change);
  invariant(
    problem === undefined,
    () => `entry ${logId.index} has an invalid membership change: ${problem}`,
  );
  const { members } = configuration;
  switch (change.kind) {
    case "leaveJoint":
      return simple(logId, members);
    case "addNode": {
      const { nodeId: id, address } = change;
      const status = change.status === "readOnly" ? "readOnly" : "promotable";
      return simple(logId, [...members, { id, address, status }]);
    }
    case "removeNode":
      return changeVoters(configuration, logId, without(members, [change.nodeId]));
    case "batchRemove":
      return changeVoters(configuration, logId, without(members, change.nodeIds));
    case "promoteLearner":
      return changeVoters(configuration, logId, promoted(members, [change.nodeId]));
    case "batchPromote":
      return changeVoters(configuration, logId, promoted(members, change.nodeIds));
  }
}

/** Adding or removing one voter needs no joint configuration, as the majorities always overlap. */
function changeVoters(
  before: MembershipConfiguration,
  logId: LogId,
  members: readonly Member[],
): MembershipConfiguration {
  const outgoingVoters = votersOf(before.members);
  const incoming = votersOf(members);
  const removed = outgoingVoters.filter((id) => !incoming.includes(id));
  const added = incoming.filter((id) => !outgoingVoters.includes(id));
  if (removed.length + added.length <= 1) return simple(logId, members);
  const leaving = before.members.filter((member) => removed.includes(member.id));
  return { logId, members, outgoingVoters, leaving };
}

function simple(logId: LogId, members: readonly Member[]): MembershipConfiguration {
  const ordered = [...members].sort((a, b) => a.id - b.id);
  return { logId, members: ordered, outgoingVoters: undefined };
}

function votersOf(members: readonly Member[]): readonly NodeId[] {
  return members.filter((member) => member.status === "active").map((member) => member.id);
}

function without(members: readonly Member[], ids: readonly NodeId[]): readonly Member[] {
  return members.filter((member) => !ids.includes(member.id));
}

function promoted(members: readonly Member[], ids: readonly NodeId[]): readonly Member[] {
  return members.map((member) =>
    ids.includes(member.id) ? { ...member, status: "active" } : member,
  );
}
