import type { NodeId } from "../../base/ids.ts";
import { assertNever } from "../../base/invariant.ts";
import type { MembershipChange, NodeStatus } from "../entry.ts";
import type { Member, MembershipConfiguration } from "./configuration.ts";

/**
 * Returns a user-facing reason why the change is invalid in this configuration, or `undefined` if
 * it is valid. A leader refuses an invalid change, and a log that contains one is corrupt.
 *
 * Adding an existing member is refused even with the same address and status. The server decides
 * whether a repeated join request is a retry after a lost response.
 */
export function problemOf(
  configuration: MembershipConfiguration,
  change: MembershipChange,
): string | undefined {
  const isJoint = configuration.outgoingVoters !== undefined;
  if (change.kind === "leaveJoint") {
    return isJoint ? undefined : "cannot leave a joint configuration: none is in effect";
  }
  if (isJoint)
    return `${change.kind} is not allowed in a joint configuration; only a leave may follow`;
  const { members } = configuration;
  switch (change.kind) {
    case "addNode":
      return problemOfAdding(members, change);
    case "removeNode":
      return problemOfRemoving(members, [change.nodeId]);
    case "batchRemove":
      return problemOfRemoving(members, change.nodeIds);
    case "promoteLearner":
      return problemOfPromoting(members, [change.nodeId], change.status);
    case "batchPromote":
      return problemOfPromoting(members, change.nodeIds, change.status);
    default:
      return assertNever(change);
  }
}

function problemOfAdding(
  members: readonly Member[],
  { nodeId, address, status }: MembershipChange & { kind: "addNode" },
): string | undefined {
  if (status === "active") {
    return `node ${nodeId} cannot join as a voter; add it as promotable, then promote it`;
  }
  if (address === "") return `node ${nodeId} needs an address in the form host:port`;
  const known = members.find((member) => member.id === nodeId);
  if (known !== undefined) {
    return (
      `node ${nodeId} is already a member, ${known.status} at ${known.address}; ` +
      "remove it before you add it again"
    );
  }
  return undefined;
}

/**
 * Returns a user-facing reason if a change adds a node at an existing member's address. Only the
 * leader checks this, because it knows which members have moved (`movedTo`). The log itself may
 * contain an address twice.
 */
export function ownerProblem(
  { members }: MembershipConfiguration,
  change: MembershipChange,
  movedTo: (id: NodeId) => string | undefined,
): string | undefined {
  if (change.kind !== "addNode") return undefined;
  const { address } = change;
  const owner = members.find((member) => (movedTo(member.id) ?? member.address) === address);
  return owner === undefined ? undefined : `address ${address} belongs to node ${owner.id}`;
}

function problemOfRemoving(members: readonly Member[], ids: readonly NodeId[]): string | undefined {
  const problem = problemOfIds(members, ids);
  if (problem !== undefined) return problem;
  const stays = members.some((member) => member.status === "active" && !ids.includes(member.id));
  return stays ? undefined : "the last voter cannot be removed; promote another member first";
}

function problemOfPromoting(
  members: readonly Member[],
  ids: readonly NodeId[],
  status: NodeStatus | "unspecified",
): string | undefined {
  if (status !== "active" && status !== "unspecified") {
    return `status must be active for a promotion, got ${status}`;
  }
  const problem = problemOfIds(members, ids);
  if (problem !== undefined) return problem;
  for (const member of members) {
    if (!ids.includes(member.id) || member.status === "promotable") continue;
    return member.status === "active"
      ? `node ${member.id} is already a voter`
      : `node ${member.id} is readOnly and cannot become a voter; remove it and add it as promotable`;
  }
  return undefined;
}

/** Checks that the list is not empty, has no duplicates, and contains only members. */
function problemOfIds(members: readonly Member[], ids: readonly NodeId[]): string | undefined {
  if (ids.length === 0) return "the change lists no node";
  const twice = ids.find((id, at) => ids.indexOf(id) !== at);
  if (twice !== undefined) return `node ${twice} is listed twice`;
  const unknown = ids.find((id) => !members.some((member) => member.id === id));
  if (unknown === undefined) return undefined;
  const known = members.map((member) => member.id).join(", ");
  return `node ${unknown} is not a member; members are ${known}`;
}
