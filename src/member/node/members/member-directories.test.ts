import { beforeEach, describe, expect, it } from "vitest";
import { type LogIndex, type NodeId, nodeId, type Term } from "../../../base/ids.ts";
import type { Entry, MembershipChange } from "../../../raft/entry.ts";
import { MemberDirectories } from "./member-directories.ts";

const two = nodeId(2);
const [former, present] = ["1".repeat(32), "2".repeat(32)];

/** The state applied up to entry 10, in which node 2 is a member with its former directory. */
let applied: {
  lastApplied: LogIndex;
  instance: string | undefined;
  removed: string | undefined;
  isMember: boolean;
};
let directories: MemberDirectories;
let renewed: NodeId[];

beforeEach(() => {
  applied = { lastApplied: 10 as LogIndex, instance: former, removed: undefined, isMember: true };
  renewed = [];
  directories = new MemberDirectories({
    get lastApplied() {
      return applied.lastApplied;
    },
    instanceOf: () => applied.instance,
    removalOf: (_, instanceId) => (instanceId === applied.removed ? (11 as LogIndex) : undefined),
    isMember: () => applied.isMember,
    formerInstanceOf: () => applied.removed,
  });
  directories.onAdded = (id) => renewed.push(id);
});

const config = (index: number, change: MembershipChange): Entry => ({
  index: index as LogIndex,
  term: 1 as Term,
  payload: { kind: "config", change },
});
const removal = config(11, { kind: "removeNode", nodeId: two });
const addition = config(12, { kind: "addNode", nodeId: two, address: "b:1", status: "promotable" });

describe("MemberDirectories", () => {
  it("recognizes the former directory as soon as the entry that re-adds the member is appended", () => {
    directories.logged([removal]);
    expect(directories.isFormer(two, former)).toBe(false);
    directories.logged([addition]);
    expect(directories.isFormer(two, former)).toBe(true);
    expect(directories.isFormer(two, present)).toBe(false);
    expect(renewed).toEqual([two]);
  });

  it("reverts when another leader overwrites the entry that re-added the member", () => {
    directories.logged([removal, addition]);
    directories.logged([config(11, { kind: "removeNode", nodeId: nodeId(3) })]);
    expect(directories.isFormer(two, former)).toBe(false);
  });

  it("follows the applied membership, so that a removed member can still learn of its removal", () => {
    directories.logged([removal, addition]);
    applied = {
      lastApplied: 11 as LogIndex,
      instance: undefined,
      removed: former,
      isMember: false,
    };
    expect(directories.isFormer(two, former)).toBe(true);
    applied = { lastApplied: 12 as LogIndex, instance: undefined, removed: former, isMember: true };
    directories.logged([config(13, { kind: "leaveJoint" })]);
    expect(directories.isFormer(two, former)).toBe(true);
    applied.isMember = false;
    expect(directories.isFormer(two, former)).toBe(false);
  });

  it("does not report a former directory for a node that is added for the first time", () => {
    applied.instance = undefined;
    directories.logged([addition]);
    expect(renewed).toEqual([]);
  });
});
