// @group long
import { describe, expect, it, onTestFinished, vi } from "vitest";
import type { NodeId } from "../../base/ids.ts";
import { AddressRecorder } from "../../member/node/members/address-recorder.ts";
import { ANY_NODE } from "../cluster/node-outside.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { MemberMover } from "../swarm/move-members.ts";
import { Script } from "../testing/script.ts";

/** The member addresses that a node has recorded, in id order. */
const addressesAt = (node: SimulatedNode) =>
  node.kv?.status().configuration.members.map(({ address }) => address);

describe("members that change address", () => {
  it.each([
    { name: "new addresses", swaps: false },
    { name: "each other's addresses", swaps: true },
  ])("quickly elect a leader when all move to $name", async ({ swaps }) => {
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
    await script.until("the new addresses to be recorded", known);
    await script.end();
  });

  it("are not mistaken for the previous owner of their new address", async () => {
    const script = await Script.startCalm();
    const { counters } = script.cluster.network;
    const leader = await script.leader();
    const [member, away] = script.others(leader) as [SimulatedNode, SimulatedNode];
    member.crash("process");
    away.crash("process");
    member.moveTo(away.address);
    member.start();
    await script.until("misdirected calls", () => counters.misdirected > 9);
    away.moveTo("elsewhere:9081");
    away.start();
    const follows = () => away.kv?.status().leaderId === leader.id;
    await script.until("the node to return", follows, 2 * script.electionTimeoutMs);
    await script.end();
  });

  it("are reachable by a follower's clients before the new address is recorded, which needs no absent member", async () => {
    const recording = vi.spyOn(AddressRecorder.prototype, "tick").mockReturnValue();
    onTestFinished(() => recording.mockRestore());
    const script = await Script.startCalm();
    const [away] = script.cluster.nodes as [SimulatedNode];
    const rest = script.others(away);
    away.crash("process");
    new MemberMover().move(rest, false);
    for (const node of rest) node.start();
    const leader = await script.leader(rest);
    const [follower] = script.others(away, leader) as [SimulatedNode];
    const write = script.track(async () => {
      await follower.program?.client.put("x", "forwarded", { timeoutMs: 5_000 });
      return undefined;
    });
    await script.until("the write", () => write.status !== "pending");
    expect(write.status).toBe("ok");
    const recorded = () => script.cluster.coverage.counts.get("new address recorded");
    expect(recorded()).toBe(0);
    recording.mockRestore();
    await script.until("the record", () => recorded() !== 0);
    away.start();
    await script.end();
  });

  it("are found even before their first contact with the leader", async () => {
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
    await script.until("the learner's first entries", () => learner.hasEntries);
    await script.end();
  });

  it("learn the leader's address from a follower when both have moved", async () => {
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

  it("are found through a load balancer by a client whose node is cut off", async () => {
    const script = await Script.startCalm();
    await script.fill(await script.leader(), 1);
    const client = script.client([ANY_NODE]);
    // The load balancer goes round-robin, starting with this node.
    const cutOff = script.node(2);
    script.separate([cutOff], script.others(cutOff));
    new MemberMover().move(script.others(cutOff), false);
    for (const node of script.others(cutOff)) node.start();
    await script.advance(10 * script.electionTimeoutMs);
    const write = script.track(() => client.put("x", "found", { timeoutMs: 18_000 }).then(String));
    await script.until("the write", () => write.status !== "pending");
    expect(write.status).toBe("ok");
    await script.end();
  });

  it("readmit a member that has also lost its data directory", async () => {
    const script = await Script.startCalm({ replaceAfterMs: 2_000 });
    const { nodes } = script.cluster;
    const write = script.put(await script.leader(), "x", "kept");
    await script.until("the write", () => write.status === "ok");
    new MemberMover().move(nodes, true);
    const [lost] = nodes as [SimulatedNode];
    expect(lost.wipe(true)).toBe(true);
    for (const node of nodes) node.start();
    await script.until("the node to rejoin", () => lost.driver !== undefined && !lost.isDamaged);
    await script.end();
  });

  it("catch up within two election timeouts", async () => {
    const script = await Script.startCalm();
    const leader = await script.leader();
    const [member] = script.others(leader) as [SimulatedNode];
    new MemberMover().move([member], false);
    await script.fill(leader, 20);
    member.start();
    const follows = () => member.kv?.store.lastApplied === script.status(leader).commitIndex;
    await script.until("the member to catch up", follows, 2 * script.electionTimeoutMs);
    await script.end();
  });
});
