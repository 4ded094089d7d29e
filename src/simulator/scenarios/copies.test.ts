// @group long
import { describe, expect, it } from "vitest";
import type { NodeId } from "../../base/ids.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { Script } from "../testing/script.ts";

type Two = [SimulatedNode, SimulatedNode];

async function write(script: Script, node: SimulatedNode, value: string): Promise<void> {
  const call = script.put(node, "x", value);
  await script.until("the write", () => call.status === "ok");
}

async function read(script: Script, node: SimulatedNode) {
  const call = script.get(node, "x", "linearizable");
  await script.until("the read", () => call.status !== "pending");
  return call;
}

/** Leaves a write on the crashed leader alone, by rolling back the only other node that had it. */
async function rolledBack(whileRunning: boolean) {
  const script = await Script.startCalm();
  const leader = await script.leader();
  const [member, behind] = script.others(leader) as Two;
  behind.crash("process");
  if (!whileRunning) member.crash("process");
  const copy = member.disk.copy();
  member.start();
  await write(script, leader, "kept");
  leader.crash("process");
  member.setBack(copy, "files");
  member.start();
  behind.start();
  await script.advance(20 * script.electionTimeoutMs);
  return { script, leader, member, behind };
}

describe("a member whose files were replaced by an older copy", () => {
  it("waits for the voter that saw its later start, and is then refused", async () => {
    const { script, leader, member, behind } = await rolledBack(false);
    expect(script.cluster.leader).toBeUndefined();
    expect(member.driver?.waitsFor).toContain(`waiting for node ${leader.id} (${leader.address})`);
    leader.start();
    await script.until("the copy to stop", () => member.isSpent);
    expect(await read(script, await script.leader([leader, behind]))).toMatchObject({
      value: "kept",
    });
    await script.end();
  });

  it("elects no one who lacks the entries that another voter has reported", async () => {
    const { script, leader, member } = await rolledBack(true);
    const stopDropping = script.gate.drop(({ from }) => from === leader.id);
    leader.start();
    await script.until("the copy to be accepted", () => member.driver?.waitsFor === undefined);
    leader.crash("process");
    await script.advance(10 * script.electionTimeoutMs);
    expect(script.cluster.leader).toBeUndefined();

    // A restart forgets the report, so the node must ask again.
    member.crash("process");
    member.start();
    await script.advance(10 * script.electionTimeoutMs);
    expect(member.driver?.waitsFor).toContain("is a copy");

    stopDropping();
    leader.start();
    expect(await read(script, await script.leader())).toMatchObject({ value: "kept" });
    await script.end();
  });

  it("needs no other voter's consent at later starts, once it has caught up", async () => {
    const { script, leader, member, behind } = await rolledBack(true);
    leader.start();
    await write(script, await script.leader(), "later");
    await script.advance(2 * script.electionTimeoutMs);
    for (const node of [leader, member]) node.crash("process");
    member.start();
    expect(await read(script, await script.leader([member, behind]))).toMatchObject({
      value: "later",
    });
  });

  it("gives up its directory if the members have changed since", async () => {
    const script = await Script.startCalm({ learners: 1 });
    const leader = await script.leader();
    const [member] = script.others(leader) as Two;
    const copy = member.disk.copy();
    member.crash("process");
    const removal = script.change(leader, { kind: "removeNode", nodeId: 4 as NodeId });
    await script.until("the removal", () => removal.status === "ok");
    member.setBack(copy, "files");
    member.start();
    await script.until("the copy to stop", () => member.isSpent, 2 * script.electionTimeoutMs);
    expect(script.cluster.coverage.counts.get("copy accepted by all voters")).toBeUndefined();
  });

  it("gives up its directory if a voter is down and the others have a leader", async () => {
    const script = await Script.startCalm({ voters: 5 });
    const leader = await script.leader();
    const [member, down] = script.others(leader) as Two;
    down.crash("process");
    member.setBack(member.disk.copy(), "files");
    member.start();
    await script.until("the copy to stop", () => member.isSpent);
    await script.end();
  });
});

it("keeps a copy of a running member's files out of the cluster", async () => {
  const script = await Script.startCalm();
  const { cluster } = script;
  const [member] = script.others(await script.leader()) as Two;
  await script.advance(2 * script.electionTimeoutMs);
  cluster.addTwin(member, member.disk.copy(), "files");
  await script.advance(4 * script.electionTimeoutMs);
  expect(cluster.twins[0]?.driver?.waitsFor).toContain("is a copy");
});

it("serves again from cold copies that were made one member at a time", async () => {
  const script = await Script.startCalm();
  await write(script, await script.leader(), "kept");
  const copies = [];
  for (const node of script.cluster.nodes) {
    node.crash("process");
    copies.push({ node, copy: node.disk.copy() });
    node.start();
    await script.advance(6 * script.electionTimeoutMs);
  }
  // The elections since the copies are forgotten, which the other checkers would object to.
  script.cluster.witness.keepOnly("D1");
  for (const { node, copy } of copies) node.setBack(copy, "files");
  for (const { node } of copies) node.start();
  await script.leader();
  await script.advance(4 * script.electionTimeoutMs);
  for (const { node } of copies) expect(await read(script, node)).toMatchObject({ value: "kept" });
});
