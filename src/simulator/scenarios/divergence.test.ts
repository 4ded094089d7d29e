import { describe, expect, it } from "vitest";
import { Slab } from "../../wire/codec/slab.ts";
import { encodeKvWrite } from "../../wire/codec/write-marks.ts";
import { excuseLoss } from "../after-loss.ts";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import type { Plan } from "../swarm/plan.ts";
import { Script, snapshotPlan } from "../testing/script.ts";

type Three = [SimulatedNode, SimulatedNode, SimulatedNode];

async function write(script: Script, node: SimulatedNode, value: string): Promise<void> {
  const call = script.put(node, "x", value);
  await script.until("the write", () => call.status === "ok");
}

async function read(script: Script, node: SimulatedNode, level: "linearizable" | "eventual") {
  const call = script.get(node, "x", level);
  await script.until("the read", () => call.status !== "pending");
  return call;
}

/** Starts a cluster in which lost writes are expected. */
async function start(plan: Partial<Plan> = {}): Promise<Script> {
  const script = await Script.startCalm(plan);
  excuseLoss(script.cluster);
  return script;
}

const refusal = "CLUSTER_UNAVAILABLE rejected";
const alarmOf = (node: SimulatedNode) => node.kv?.status().divergence;
const checksOf = (node: SimulatedNode) => node.kv?.integrity?.checks.finished;
const hasStopped = (node: SimulatedNode) => node.process === undefined;

describe("two leaders of one term, after a volume was rolled back", () => {
  /** Elects `first` with the vote of `voter`, which then forgets that vote and the write. */
  async function forgetElection(script: Script, entries = 0) {
    const [first, voter, second] = script.cluster.nodes as Three;
    await script.replicated();
    for (const node of script.cluster.nodes) node.crash("process");
    const copy = voter.disk.copy();
    const letAll = script.letCampaign(first);
    first.start();
    voter.start();
    await script.leader([first]);
    await script.fill(first, entries, "filler");
    await write(script, first, "lost");
    await script.advance(script.electionTimeoutMs);
    const { term } = script.status(first);
    letAll();
    return { first, voter, second, term, copy };
  }

  it.each([
    ["in its log", {}, 0],
    ["only in its snapshot", snapshotPlan, 300],
  ])("stop the minority before it serves what it has %s", async (_, plan, entries) => {
    const script = await start(plan);
    const { first, voter, second, term, copy } = await forgetElection(script, entries);
    first.crash("process");
    voter.setBack(copy);
    voter.start();
    second.start();
    const leader = await script.leader([voter, second]);
    expect(script.status(leader).term).toBe(term);
    await script.fill(leader, entries + 5, "other");
    await write(script, leader, "new");

    first.start();
    await script.until("the minority to stop", () => hasStopped(first));
    await script.advance(script.electionTimeoutMs);
    for (const node of [voter, second]) {
      expect(alarmOf(node)).toMatchObject({ members: [first.id], isUndecided: false });
      expect(await read(script, node, "linearizable")).toMatchObject({ value: "new" });
    }
  });

  it("refuse reads on both sides until a third member decides", async () => {
    const script = await start();
    const { first, voter, second, copy } = await forgetElection(script);
    first.crash("process");
    voter.setBack(copy);
    voter.start();
    second.start();
    await write(script, await script.leader([voter, second]), "new");
    await script.advance(script.electionTimeoutMs);
    for (const node of [voter, second]) node.crash("process");

    first.start();
    second.start();
    await script.advance(10 * script.electionTimeoutMs);
    for (const node of [first, second]) {
      expect(alarmOf(node)?.message).toContain("Start the members that are down");
      expect(await read(script, node, "eventual")).toMatchObject({ status: refusal });
    }

    voter.start();
    await script.until("the minority to stop", () => hasStopped(first));
    const leader = await script.leader([voter, second]);
    expect(await read(script, leader, "linearizable")).toMatchObject({ value: "new" });
  });

  it("are noticed on a connection that is older than the conflict", async () => {
    const script = await start();
    // As the first leader, `second` has connections to both others.
    const second = await script.leader();
    const [first, voter] = script.others(second) as Three;
    await script.advance(2 * script.electionTimeoutMs);
    voter.crash("process");
    const copy = voter.disk.copy();
    script.separate([second], [voter]);
    // Unlike a cut link, lost messages leave the connection open.
    const stopDropping = script.gate.drop(({ from, to }) => from !== voter.id && to !== voter.id);
    const letAll = script.letCampaign(voter);
    voter.start();
    await write(script, await script.leader([voter]), "lost");
    const { term } = script.status(first);
    letAll();

    voter.setBack(copy);
    script.cluster.network.heal();
    script.separate([first], [voter]);
    script.letCampaign(second);
    voter.start();
    await script.leader([second]);
    expect(script.status(second).term).toBe(term);
    await script.fill(second, 5, "other");
    await write(script, second, "new");
    await script.until("the loss of the old leader", () => !script.status(first).leaderId);

    expect(alarmOf(first)).toBeUndefined();
    stopDropping();
    const { commitIndex } = script.status(first);
    await script.until("the alarm", () => alarmOf(first) !== undefined, script.electionTimeoutMs);
    expect(script.status(first).commitIndex).toBe(commitIndex);
  });
});

describe("state checks", () => {
  const verifyIntervalMs = 1_000;

  /** Flips a bit of the stored value, as bad memory would. */
  function corrupt(node: SimulatedNode): void {
    const { bytes } = node.kv!.store.paged.forest.trees.records.root;
    const at = Buffer.from(bytes).indexOf("value");
    expect(at).toBeGreaterThan(0);
    bytes[at]! ^= 1;
  }

  it.each(["follower", "leader"])("stop a %s whose state differs", async (role) => {
    const script = await start({ verifyIntervalMs });
    const leader = await script.leader();
    await write(script, leader, "value");
    await script.advance(script.electionTimeoutMs);
    const bad = role === "leader" ? leader : script.others(leader)[0]!;
    corrupt(bad);
    await script.fill(leader, 1, "other");
    await script.until("the member to stop", () => hasStopped(bad), 3 * verifyIntervalMs);
    const next = await script.leader(script.others(bad));
    expect(alarmOf(next)).toMatchObject({ members: [bad.id], isUndecided: false });
    expect(await read(script, next, "linearizable")).toMatchObject({ value: "value" });
  });

  it("stop both of two differing members from serving until the third returns", async () => {
    const script = await start({ verifyIntervalMs });
    const leader = await script.leader();
    const [bad, down] = script.others(leader) as Three;
    await write(script, leader, "value");
    await script.advance(script.electionTimeoutMs);
    down.crash("process");
    corrupt(bad);
    await script.fill(leader, 1, "other");
    await script.until("the alarm", () => [leader, bad].every((node) => alarmOf(node)));
    const refused = script.put(leader, "x", "refused");
    for (const node of [leader, bad]) {
      expect(await read(script, node, "eventual")).toMatchObject({ status: refusal });
    }
    expect(refused.status).toBe(refusal);

    down.start();
    await script.until("the member to stop", () => hasStopped(bad));
    await script.advance(script.electionTimeoutMs);
    expect(await read(script, leader, "linearizable")).toMatchObject({ value: "value" });
  });

  it("accept a member that has stored a refusal in the wording of an older version", async () => {
    const script = await Script.startCalm({ verifyIntervalMs });
    const leader = await script.leader();
    const [slab, id] = [new Slab(), 7];
    const grant = encodeKvWrite(slab, { kind: "leaseGrant", id, ttlMs: 60_000, session: true });
    const mark = { id, sequence: 1, acknowledged: 0 };
    const revoke = encodeKvWrite(slab, { kind: "leaseRevoke", id: 99 }, mark);
    const writes = Promise.allSettled([leader.kv!.write(grant), leader.kv!.write(revoke)]);
    const outcomes = () => [...leader.kv!.store.view().state.sessions.outcomes(id)];
    await script.until("the refusal", () => outcomes().length > 0);
    expect(await writes).toMatchObject([{}, { reason: { code: "LEASE_NOT_FOUND" } }]);
    Object.assign(outcomes()[0]![1].refusal!, { message: "there is no lease 99" });
    const before = checksOf(leader)!;
    await script.advance(2 * verifyIntervalMs);
    expect(script.cluster.nodes.map(alarmOf)).toEqual([undefined, undefined, undefined]);
    expect(checksOf(leader)).toBeGreaterThan(before);
  });

  it("run once after the last write, and then leave an idle cluster alone", async () => {
    const script = await Script.startCalm({ verifyIntervalMs });
    const leader = await script.leader();
    await script.advance(3 * verifyIntervalMs);
    const before = script.cluster.nodes.map(checksOf);
    await write(script, leader, "value");
    await script.advance(2 * verifyIntervalMs);
    const { last } = script.status(leader);
    await script.advance(30 * verifyIntervalMs);
    expect(script.status(leader).last).toEqual(last);
    expect(script.cluster.nodes.map(checksOf)).toEqual(before.map((count = 0) => count + 1));
  });
});
