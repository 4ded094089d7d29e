// @group long
import { describe, expect, it } from "vitest";
import type { SimulatedNode } from "../cluster/simulated-node.ts";
import { parcelsOf } from "../testing/message-gate.ts";
import { Script, snapshotPlan } from "../testing/script.ts";

const count = (script: Script, name: string) => script.cluster.coverage.counts.get(name) ?? 0;

/** Sets up a leader that has purged entries that a stopped follower still needs. */
async function leaderAhead(windowChunks = 1): Promise<{
  script: Script;
  leader: SimulatedNode;
  behind: SimulatedNode;
  other: SimulatedNode;
}> {
  const snapshots = { ...snapshotPlan.snapshots, snapshotWindowChunks: windowChunks };
  const script = await Script.startCalm({ ...snapshotPlan, snapshots });
  const leader = await script.leader();
  const [behind, other] = script.others(leader) as [SimulatedNode, SimulatedNode];
  behind.crash("process");
  const { last } = script.status(leader);
  for (let round = 0; round < 4; round += 1) await script.fill(leader, 50);
  await script.until("a purge", () => script.status(leader).base.index > last.index);
  return { script, leader, behind, other };
}

function caughtUp(script: Script, node: SimulatedNode, leader: SimulatedNode): () => boolean {
  return () => node.kv?.store.lastApplied === script.status(leader).last.index;
}

describe("snapshot handling under faults", () => {
  it("sends a snapshot, not a log with a gap, to a node that needs a purged entry", async () => {
    const { script, leader, behind } = await leaderAhead();
    const seen = script.gate.collect(parcelsOf("appendEntries", { to: behind }), { letPass: true });
    behind.start();
    await script.until("the node to catch up", caughtUp(script, behind, leader));
    const gaps = seen.parcels.filter(({ message }) => {
      if (message.kind !== "appendEntries" || message.prev.index > 0) return false;
      return (message.entries[0]?.index ?? 1) > 1;
    });
    expect(gaps).toEqual([]);
    expect(count(script, "log reset")).toBe(1);
    await script.end();
  });

  it("settles a write whose entry was purged or replaced by a snapshot", async () => {
    const script = await Script.startCalm(snapshotPlan);
    const leader = await script.leader();
    const others = script.others(leader);
    await script.fill(leader, 200);
    script.separate([leader], others);
    const lost = Array.from({ length: 5 }, (_, i) => script.put(leader, "lost", `${i}`, 60_000));
    const next = await script.leader(others);
    for (let round = 0; round < 4; round += 1) await script.fill(next, 50);
    script.cluster.network.heal();
    await script.until("the writes to settle", () =>
      lost.every(({ status }) => status !== "pending"),
    );
    expect(count(script, "log reset")).toBe(1);
    expect(new Set(lost.map(({ status }) => status))).toEqual(new Set(["OUTCOME_UNKNOWN unknown"]));
    await script.end();
  });

  it("leaves either the old or the new state after a crash at any chunk", async () => {
    const { script, leader, behind } = await leaderAhead();
    for (let crashAt = 1; crashAt <= 8; crashAt += 1) {
      const seen = script.gate.collect(parcelsOf("installSnapshot", { to: behind }), {
        letPass: true,
      });
      behind.start();
      await script.until("a chunk", () => seen.parcels.length >= 1 + (crashAt % 4));
      await script.advance(crashAt % 3);
      // Received chunks survive a graceful shutdown, or a crash if they reached the disk.
      if (crashAt % 3 === 0) behind.shutDown();
      else behind.crash(crashAt % 3 === 1 ? "power" : "process");
      await script.until("the node to exit", () => behind.process === undefined);
      seen.stop();
      await script.fill(leader, 3);
    }
    behind.start();
    await script.until("the node to catch up", caughtUp(script, behind, leader));
    expect(count(script, "snapshot resumed")).toBeGreaterThan(0);
    await script.end();
  });

  it("loses nothing when an old snapshot is delivered again", async () => {
    const { script, leader, behind } = await leaderAhead();
    const old = script.gate.collect(parcelsOf("installSnapshot", { to: behind }), {
      letPass: true,
    });
    behind.start();
    await script.until("the node to catch up", caughtUp(script, behind, leader));
    await script.fill(leader, 10);
    await script.until("the newer entries", caughtUp(script, behind, leader));
    const { last } = script.status(behind);
    old.release();
    await script.advance(script.electionTimeoutMs);
    expect(script.status(behind).last).toEqual(last);
    expect(count(script, "log reset")).toBe(1);
    await script.end();
  });

  it("continues a transfer under a new leader, and then completes a second one", async () => {
    const { script, leader, behind, other } = await leaderAhead();
    const seen = script.gate.collect(parcelsOf("installSnapshot", { to: behind }), {
      letPass: true,
    });
    behind.start();
    await script.until("some chunks", () => seen.parcels.length >= 4);
    const transfer = script.transfer(leader, other);
    await script.until("the other leader", () => transfer.status !== "pending");
    const next = await script.leader();
    await script.until("the node to catch up", caughtUp(script, behind, next));
    behind.crash("power");
    for (let round = 0; round < 4; round += 1) await script.fill(next, 50);
    behind.start();
    await script.until("the node to catch up again", caughtUp(script, behind, next));
    await script.end();
  });

  it("recovers from corrupted, lost and duplicated chunks", async () => {
    // Three in five windows fail, and each failure costs at least an election timeout.
    const { script, leader, behind } = await leaderAhead(8);
    const { faults } = script.cluster.network;
    Object.assign(faults, { damageRate: 0.4, lossRate: 0.2, duplicateRate: 0.4 });
    behind.start();
    await script.until("the node to catch up", caughtUp(script, behind, leader), 60_000);
    expect(behind.driver?.metrics().snapshotChunksDamaged).toBeGreaterThan(0);
    await script.end();
  });

  it("starts from a snapshot with no log entries after it", async () => {
    const { script, leader, behind } = await leaderAhead();
    behind.start();
    await script.until("the node to catch up", caughtUp(script, behind, leader));
    const saved = script.track(async () => String((await behind.driver!.saveSnapshot()).bytes));
    await script.until("the snapshot", () => saved.status !== "pending");
    expect(saved.status).toBe("ok");
    const { last } = script.status(behind);
    script.separate([behind], script.others(behind));
    behind.crash("power");
    behind.start();
    await script.until("recovery", () => behind.kv !== undefined);
    expect(script.status(behind)).toMatchObject({ last, appliedIndex: last.index });
    script.cluster.network.heal();
    await script.end();
  });

  it("resets the log on startup if a snapshot became durable before the log reset did", async () => {
    const { script, leader, behind } = await leaderAhead();
    const { index, term } = script.status(leader).base;
    const isAhead = () =>
      behind.mirror.survives(index, term) && !behind.mirror.durable.holds(index, term);
    behind.start();
    await script.until("a snapshot ahead of the log", isAhead);
    behind.crash("power");
    script.separate([behind], script.others(behind));
    behind.start();
    await script.until("recovery", () => behind.kv !== undefined);
    expect(script.status(behind).appliedIndex).toBeGreaterThanOrEqual(index);
    expect(count(script, "log reset at start")).toBe(1);
    script.cluster.network.heal();
    await script.end();
  });

  it("does not resurrect entries that a snapshot replaced, even after a restart", async () => {
    const script = await Script.startCalm(snapshotPlan);
    const leader = await script.leader();
    const others = script.others(leader);
    script.separate([leader], others);
    for (let i = 0; i < 300; i += 1) script.put(leader, "lost", `${i}`, 60_000);
    const next = await script.leader(others);
    for (let round = 0; round < 4; round += 1) await script.fill(next, 50);
    script.cluster.network.heal();
    await script.until("the node to catch up", caughtUp(script, leader, next));
    for (const how of ["power", "process"] as const) {
      script.separate([leader], others);
      const isWritten = () =>
        script.status(leader).durableIndex === script.status(leader).last.index;
      await script.until("the log to be durable", isWritten);
      const { last } = script.status(leader);
      leader.crash(how);
      leader.start();
      await script.until("recovery", () => leader.kv !== undefined);
      expect(script.status(leader).last).toEqual(last);
      script.cluster.network.heal();
    }
    const read = script.get(leader, "lost", "eventual");
    await script.until("the read", () => read.status !== "pending");
    expect(read).toEqual({ status: "ok", value: undefined });
    await script.end();
  });
});
