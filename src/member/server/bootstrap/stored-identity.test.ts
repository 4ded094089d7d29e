import { expect, it } from "vitest";
import { LOG_ORIGIN, nodeId } from "../../../base/ids.ts";
import type { NodeIdentity } from "../../../raft/ports/storage-engine.ts";
import { settingsThatDisagree } from "./stored-identity.ts";

const stored: NodeIdentity = {
  nodeId: nodeId(1),
  clusterId: "c".repeat(32),
  instanceId: "1".repeat(32),
  bootstrap: {
    logId: LOG_ORIGIN,
    members: [1, 2, 10].map((id) => ({ id: nodeId(id), address: `old:${id}`, status: "active" })),
    outgoingVoters: undefined,
  },
  joinedAt: LOG_ORIGIN.index,
};

it("does not warn when only member addresses differ", () => {
  const initialCluster = { 1: "new:1", 2: "old:2", 10: "new:10" };
  expect(settingsThatDisagree({ nodeId: 1, initialCluster }, stored)).toEqual([]);
});

it("warns that a changed member list or node id is ignored", () => {
  const initialCluster = { 2: "old:2", 3: "old:3", 10: "old:10" };
  const [members, id] = settingsThatDisagree({ nodeId: 2, initialCluster }, stored);
  expect(members).toContain(
    "members (2, 3, 10) that differ from the cluster's initial members (1, 2, 10)",
  );
  expect(id).toBe("nodeId 2 is ignored: this data directory belongs to node 1");
});
