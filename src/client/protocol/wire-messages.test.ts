import { expect, it } from "vitest";
import { cluster, common, create, toBinary } from "../../wire/proto/index.ts";
import { decodeAnswer } from "./wire-messages.ts";

it("reports the leader role even though a Rust server lists its leader as a follower", () => {
  const follower = { status: common.NodeStatus.ACTIVE, role: common.NodeRole.FOLLOWER };
  const nodes = [1, 2].map((id) => ({ id, address: `n:${id}`, ...follower }));
  const schema = cluster.ClusterMembershipSchema;
  const body = toBinary(schema, create(schema, { nodes, currentLeaderId: 2 }));
  expect(decodeAnswer({ kind: "metadata" }, body)).toMatchObject({
    leaderId: 2,
    members: [
      { id: 1, role: "follower" },
      { id: 2, role: "leader" },
    ],
  });
});
