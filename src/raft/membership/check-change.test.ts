import { describe, expect, it } from "vitest";
import { change, id, logId } from "../../../test/raft/support/messages.ts";
import type { MembershipChange, NodeStatus } from "../entry.ts";
import { problemOf } from "./check-change.ts";
import type { MembershipConfiguration } from "./configuration.ts";

const members = (
  [
    [1, "active"],
    [2, "active"],
    [3, "promotable"],
    [4, "promotable"],
    [5, "readOnly"],
  ] as const
).map(([n, status]) => ({ id: id(n), address: `n${n}`, status }));

const simple: MembershipConfiguration = {
  logId: logId([1, 7]),
  members,
  outgoingVoters: undefined,
};
const joint = { ...simple, outgoingVoters: [id(1)] };

const promotion = (n: number, status: NodeStatus | "unspecified"): MembershipChange => {
  return { kind: "promoteLearner", nodeId: id(n), status };
};
const batch = (kind: "batchRemove" | "batchPromote", ...ids: number[]): MembershipChange => {
  return { kind, nodeIds: ids.map(id), status: "active" };
};
const added = (n: number, address: string): MembershipChange => {
  return { kind: "addNode", nodeId: id(n), address, status: "promotable" };
};

describe("problemOf", () => {
  it.each([
    { name: "adding a promotable learner", change: change.add(6) },
    { name: "adding a node with an unspecified status", change: change.add(6, "unspecified") },
    { name: "adding a read-only learner", change: change.add(6, "readOnly") },
    { name: "removing a voter", change: change.remove(1) },
    { name: "removing a learner", change: change.remove(5) },
    { name: "removing all but one voter", change: batch("batchRemove", 2, 3, 4, 5) },
    { name: "a promotion", change: change.promote(3) },
    { name: "a promotion with an unspecified status", change: promotion(3, "unspecified") },
    { name: "promoting several learners", change: change.promote(3, 4) },
  ])("allows $name", ({ change: asked }) => {
    expect(problemOf(simple, asked)).toBeUndefined();
  });

  it.each([
    {
      name: "adding a node as a voter",
      change: change.add(6, "active"),
      says: /cannot join as a voter/,
    },
    {
      name: "adding a node without an address",
      change: added(6, ""),
      says: /node 6 needs an address/,
    },
    {
      name: "adding an existing member",
      change: change.add(3),
      says: /3 is already a member, promotable at n3/,
    },
    {
      name: "adding an existing member at another address",
      change: added(3, "x"),
      says: /3 is already a member.*remove it/,
    },
    {
      name: "removing a non-member",
      change: change.remove(9),
      says: /9 is not a member.*1, 2, 3, 4, 5/,
    },
    { name: "removing an empty list", change: batch("batchRemove"), says: /lists no node/ },
    {
      name: "removing a node twice",
      change: batch("batchRemove", 3, 3),
      says: /3 is listed twice/,
    },
    { name: "removing all voters", change: change.remove(1, 2), says: /last voter/ },
    { name: "promoting a non-member", change: change.promote(9), says: /9 is not a member/ },
    { name: "promoting an empty list", change: batch("batchPromote"), says: /lists no node/ },
    {
      name: "promoting a node twice",
      change: batch("batchPromote", 4, 4),
      says: /4 is listed twice/,
    },
    { name: "promoting a voter", change: change.promote(2), says: /2 is already a voter/ },
    {
      name: "promoting a read-only learner",
      change: change.promote(3, 5),
      says: /5 is readOnly and cannot/,
    },
    {
      name: "promoting to a non-voting status",
      change: promotion(3, "promotable"),
      says: /got promotable/,
    },
    {
      name: "leaveJoint outside a joint configuration",
      change: change.leave,
      says: /none is in effect/,
    },
  ])("refuses $name", ({ change: asked, says }) => {
    expect(problemOf(simple, asked)).toMatch(says);
  });

  it("refuses to remove the last voter even if learners remain", () => {
    const lone = { ...simple, members: members.slice(1) };
    expect(problemOf(lone, change.remove(2))).toMatch(/last voter/);
  });

  it("allows only leaveJoint in a joint configuration", () => {
    expect(problemOf(joint, change.leave)).toBeUndefined();
    for (const other of [change.add(6), change.remove(3), change.promote(3, 4)]) {
      expect(problemOf(joint, other)).toMatch(/only a leave may follow/);
    }
  });
});
