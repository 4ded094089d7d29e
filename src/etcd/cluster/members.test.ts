import { beforeEach, describe, expect, it } from "vitest";
import { Bed } from "../../../test/etcd/bed.ts";
import { plain } from "../../../test/etcd/comparable.ts";
import {
  type Cluster as Nodes,
  startCluster,
} from "../../member/node/driver/testing/start-kv-node.ts";
import { Cluster, Maintenance } from "../../wire/proto/etcd.ts";

const { memberAdd, memberRemove, memberPromote, memberList } = Cluster.method;

describe("the etcd Cluster and Maintenance services", () => {
  let nodes: Nodes;
  let beds: readonly Bed[];
  const follower = (): Bed => beds.find(({ running }) => running !== nodes.leader())!;
  const leader = (): Bed => beds.find(({ running }) => running === nodes.leader())!;

  beforeEach(async () => {
    nodes = await startCluster(undefined, { hasSystemState: true });
    beds = Bed.ofCluster(nodes.nodes);
  });

  it("adds a member with the next ID and removes it again", async () => {
    const added = plain(await follower().ask(memberAdd, { peerURLs: ["http://10.0.0.4:2380"] }));
    const member = { ID: "4", peerURLs: ["http://10.0.0.4:2380"] };
    expect(added).toMatchObject({ answer: { member } });
    const again = await follower().ask(memberAdd, { peerURLs: ["http://10.0.0.4:2380"] });
    expect(again).toMatchObject({ text: "etcdserver: Peer URLs already exists" });
    await follower().ask(memberRemove, { ID: 4n });
    const { answer } = plain(await follower().ask(memberList, {})) as { answer: object };
    expect(answer).toMatchObject({ members: [{ ID: "1" }, { ID: "2" }, { ID: "3" }] });
  });

  it("accepts a member update only if it keeps the member's current address", async () => {
    const { memberUpdate } = Cluster.method;
    const at = (url: string) => follower().ask(memberUpdate, { ID: 2n, peerURLs: [url] });
    const { address } = nodes.nodes[0]!.node.driver.configuration.members[1]!;
    expect(plain(await at(`http://${address}`))).toMatchObject({
      answer: { members: [{ ID: "1" }, { ID: "2" }, { ID: "3" }] },
    });
    expect(await at("http://10.9.9.9:2380")).toEqual({
      status: "UNIMPLEMENTED",
      text: expect.stringMatching(/^etcdserver: start the member with its new address/),
    });
    expect(await at("none")).toMatchObject({ text: expect.stringMatching(/URLs are invalid/) });
  });

  it.each([
    { name: "no URL", ask: () => leader().ask(memberAdd, {}), text: /member URLs are invalid/ },
    {
      name: "an unknown member",
      ask: () => leader().ask(memberRemove, { ID: 9n }),
      text: /member not found/,
    },
    { name: "a voter", ask: () => leader().ask(memberPromote, { ID: 1n }), text: /a learner/ },
  ])("rejects an invalid change with etcd's error text: $name", async ({ ask, text }) => {
    expect(await ask()).toMatchObject({ text: expect.stringMatching(text) });
  });

  it("transfers leadership only when the request reaches the leader", async () => {
    const { nodeId } = follower().running.node.identity;
    const move = { targetID: BigInt(nodeId) };
    const refused = await follower().ask(Maintenance.method.moveLeader, move);
    expect(refused).toMatchObject({ text: "etcdserver: not leader" });
    expect(await leader().ask(Maintenance.method.moveLeader, move)).toHaveProperty("answer");
    await nodes.clock.advanceUntil(() => nodes.leader()?.node.identity.nodeId === nodeId);
    expect(nodes.leader()?.node.identity.nodeId).toBe(nodeId);
  });
});
