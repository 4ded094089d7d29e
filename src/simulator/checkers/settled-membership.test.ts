import { describe, expect, it } from "vitest";
import { LOG_ORIGIN, type NodeId } from "../../base/ids.ts";
import type { Member } from "../../raft/membership/configuration.ts";
import { type SettledMembers, unsettledMembers } from "./settled-membership.ts";

const members = [1, 2].map((id): Member => {
  return { id: id as NodeId, address: `node-${id}:1`, status: "active" };
});
const settled: SettledMembers = {
  status: {
    changeOutstanding: false,
    configuration: { logId: LOG_ORIGIN, members, outgoingVoters: undefined },
  },
  nodes: [1, 2, 3].map((id) => ({ id, isRemoved: id === 3 })),
  healthy: members,
  roster: { has: (id) => id !== 3 },
};

describe("unsettledMembers", () => {
  it("accepts members at their recorded addresses, and a removed node", () => {
    expect(unsettledMembers(settled)).toBeUndefined();
  });

  it("accepts a leader that changed address while no other member can reach it", () => {
    const healthy = [{ id: 1, address: "moved:1" }];
    expect(unsettledMembers({ ...settled, healthy })).toBeUndefined();
  });

  it.each([
    {
      name: "an unfinished membership change",
      change: { status: { ...settled.status, changeOutstanding: true } },
      message: "has not finished",
    },
    {
      name: "a member that believes it was removed",
      change: { roster: { has: () => true } },
      message: "node 3 stopped as removed, but is still a member",
    },
    {
      name: "a member whose recorded address is stale",
      change: { healthy: [members[0]!, { id: 2, address: "moved:1" }] },
      message: "node 2 is at moved:1, but its recorded address is node-2:1",
    },
  ])("reports $name", ({ change, message }) => {
    expect(unsettledMembers({ ...settled, ...change })).toContain(message);
  });
});
