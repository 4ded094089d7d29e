import { expect, it } from "vitest";
import { nodeId } from "../../base/ids.ts";
import type { NodeReport } from "../../client/index.ts";
import { clusterWarnings } from "./cluster-warnings.ts";

const node = (id: number, more: Partial<NodeReport> = {}) =>
  ({
    nodeId: id,
    leaderId: 1,
    role: "follower",
    version: "0.3.0",
    peers: [],
    ...more,
  }) as NodeReport;
const lacks = { lacksClusterSecret: true };

it.each([
  {
    name: "names the node that lacks the others' secret, even without users",
    reports: [node(2), node(1), node(3, lacks)],
    says: [/^node 3 has no cluster_secret, but nodes 1, 2 have one/],
  },
  {
    name: "speaks only of the nodes that it asked",
    reports: [node(3, { ...lacks, authEnabled: true })],
    says: [/^authentication is enabled, but node 3 has no cluster_secret/],
  },
  {
    name: "does not compare the secrets of different clusters",
    reports: [node(1, { clusterId: "a" }), node(3, { ...lacks, clusterId: "b" })],
    says: [/^the nodes belong to different clusters/],
  },
  {
    name: "names a member that the leader does not hear from",
    reports: [
      node(1, {
        role: "leader",
        leaderReady: true,
        peers: [
          { id: nodeId(2), matchIndex: 9, silentMs: 2_999 },
          { id: nodeId(3), matchIndex: 1, silentMs: 12_500 },
        ],
      }),
    ],
    says: [/^node 3 has not responded to the leader for 12 s/],
  },
])("status $name", ({ reports, says }) => {
  expect(clusterWarnings(reports)).toEqual(says.map((line) => expect.stringMatching(line)));
});
