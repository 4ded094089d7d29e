import type { RaftStatus } from "../../raft/status.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import type { Roster } from "./roster.ts";

export interface SettledMembers {
  /** The leader's status, with the addresses that it gives to clients. */
  readonly status: Pick<RaftStatus, "changeOutstanding" | "configuration">;
  readonly nodes: readonly Pick<SimulatedNode, "id" | "isRemoved">[];
  readonly healthy: readonly Pick<SimulatedNode, "id" | "address">[];
  readonly roster: Pick<Roster, "has">;
}

/** Settled membership: after faults end, no change is pending and all addresses are current. */
export function unsettledMembers({
  status: { changeOutstanding, configuration },
  nodes,
  healthy,
  roster,
}: SettledMembers): string | undefined {
  if (changeOutstanding) {
    return `a membership change has not finished: ${JSON.stringify(configuration)}`;
  }
  const stopped = nodes.find(({ id, isRemoved }) => isRemoved && roster.has(id));
  if (stopped !== undefined) return `node ${stopped.id} stopped as removed, but is still a member`;
  // A leader's new address is recorded only after another member has reached it there.
  if (healthy.length === 1 && configuration.members.length > 1) return undefined;
  for (const { id, address } of healthy) {
    const known = configuration.members.find((member) => member.id === id)?.address;
    if (known !== address)
      return `node ${id} is at ${address}, but its recorded address is ${known}`;
  }
  return undefined;
}
