import type { NodeId } from "@d-engine/core";
import { describe, expect, it } from "vitest";
import { ANY_NODE } from "../cluster/node-outside.js";
import type { SimulatedNode } from "../cluster/simulated-node.js";
import { MemberMover } from "../swarm/move-members.js";
import { Script } from "../testing/script.js";

/** Where a node has it that the members are, lowest id first. */
const addressesAt = (node: SimulatedNode) =>
  node.kv?.status().configuration.members.map(({ address }) => address);

describe("members at new addresses", () => {
  it.each([
    { name: "nobody was before", swaps: false },
    { name: "another of them was", swaps: true },
  ])("have a leader again soon when all move at once to where $name", async ({ swaps }) => {
    const script = await Script.startCalm();
    const { nodes } = script.cluster;
    const write = script.put(await script.leader(), "x", "kept");
    await script.until("the write", () => write.status === "ok");
    new MemberMover().move(nodes, swaps);
    for (const node of nodes) node.start();
    const serves = () => nodes.some((node) => node.takesWrites);
    await script.until("a leader", serves, 4 * script.electionTimeoutMs);
    const read = script.get(await script.leader(), "x", "linearizable");
    await script.until("the read", () => read.status !== "pending");
    expect(read).toEqual({ status: "ok", value: "kept" });
    const after = `${nodes.map(({ address }) => address)}`;
    const known = () => nodes.every((node) => `${addressesAt(node)}` === after);
    await script.until("the record of their addresses", known);
    await script.end();
  });

  it("are not taken for members that were there before", async () => {
    const script = await Script.startCalm();
    const { counters } = script.cluster.network;
    const leader = await script.leader();
    const [member, away] = script.others(leader) as [SimulatedNode, SimulatedNode];
    member.crash("process");
    away.crash("process");
    member.moveTo(away.address);
    member.start();
    await script.until("calls of the one that is away", () => counters.misdirected > 9);
    away.moveTo("elsewhere:9081");
    away.start();
    const follows = () => away.kv?.status().leaderId === leader.id;
    await script.until("its return", follows, 2 * script.electionTimeoutMs);
    await script.end();
  });

  it("are found by clients of a follower while another is away, so that nothing is recorded", async () => {
    const script = await Script.startCalm();
    const [away] = script.cluster.nodes as [SimulatedNode];
    const rest = script.others(away);
    away.crash("process");
    new MemberMover().move(rest, false);
    for (const node of rest) node.start();
    const leader = await script.leader(rest);
    const [follower] = script.others(away, leader) as [SimulatedNode];
    const write = script.tell(async () => {
      await follower.program?.client.put("x", "forwarded", { timeoutMs: 5_000 });
      return undefined;
    });
    await script.until("the write", () => write.status !== "pending");
    expect(write.status).toBe("ok");
    expect(script.cluster.coverage.counts.get("new address recorded")).toBe(0);
    away.start();
    await script.end();
  });

  it("are found before the leader has met them, or they have heard of the leader (L5)", async () => {
    const script = await Script.startCalm({ spares: 2 });
    const leader = await script.join(4);
    await script.advance(script.electionTimeoutMs);
    const first = await script.leader();
    const promotion = { kind: "promoteLearner", nodeId: 4 as NodeId, status: "active" } as const;
    const promoted = script.change(first, promotion);
    await script.until("the promotion", () => promoted.status === "ok");
    script.transfer(first, leader);
    await script.leader([leader]);
    const learner = script.node(5);
    const { address } = learner;
    const added = script.change(leader, {
      kind: "addNode",
      nodeId: 5 as NodeId,
      address,
      status: "readOnly",
    });
    await script.until("the addition", () => added.status === "ok");
    await learner.prepareJoin(leader.driver!.configuration.logId.index, undefined);
    learner.moveTo("elsewhere:9081");
    learner.start();
    await script.until("its first entries", () => learner.hasEntries);
    await script.end();
  });

  it("hear from a follower where the leader is, when both have moved (L5)", async () => {
    const script = await Script.startCalm();
    const leader = await script.leader();
    const [member, follower] = script.others(leader) as [SimulatedNode, SimulatedNode];
    script.letCampaign(leader);
    script.separate([member], [leader, follower]);
    for (const node of [member, leader]) {
      node.crash("process");
      node.moveTo(`elsewhere-${node.id}:9081`);
      node.start();
    }
    await script.advance(20 * script.electionTimeoutMs);
    await script.end();
  });

  it("are found through a load balancer by a client whose node is cut off (L2)", async () => {
    const script = await Script.startCalm();
    await script.fill(await script.leader(), 1);
    const client = script.client([ANY_NODE]);
    // The name leads to one node after the other, and to this one first.
    const cutOff = script.node(2);
    script.separate([cutOff], script.others(cutOff));
    new MemberMover().move(script.others(cutOff), false);
    for (const node of script.others(cutOff)) node.start();
    await script.advance(10 * script.electionTimeoutMs);
    const write = script.tell(() => client.put("x", "found", { timeoutMs: 18_000 }).then(String));
    await script.until("the write", () => write.status !== "pending");
    expect(write.status).toBe("ok");
    await script.end();
  });

  it("take one back that has lost its directory, too", async () => {
    const script = await Script.startCalm({ replaceAfterMs: 2_000 });
    const { nodes } = script.cluster;
    const write = script.put(await script.leader(), "x", "kept");
    await script.until("the write", () => write.status === "ok");
    new MemberMover().move(nodes, true);
    const [lost] = nodes as [SimulatedNode];
    expect(lost.wipe(true)).toBe(true);
    for (const node of nodes) node.start();
    await script.until("its return", () => lost.driver !== undefined && !lost.isDamaged);
    await script.end();
  });

  it("follow again within two election timeouts", async () => {
    const script = await Script.startCalm();
    const leader = await script.leader();
    const [member] = script.others(leader) as [SimulatedNode];
    new MemberMover().move([member], false);
    await script.fill(leader, 20);
    member.start();
    const follows = () => member.kv?.store.lastApplied === script.status(leader).commitIndex;
    await script.until("its return", follows, 2 * script.electionTimeoutMs);
    await script.end();
  });
});
