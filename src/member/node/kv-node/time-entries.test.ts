import { describe, expect, it } from "vitest";
import { put, utf8 } from "../driver/testing/commands.ts";
import { grant, keepAlive, putBound, putFor } from "../driver/testing/kv-commands.ts";
import { resolved } from "../driver/testing/outcome.ts";
import { SnapshotCluster } from "../driver/testing/snapshot-cluster.ts";
import { type RunningKvNode, startCluster, startLeader } from "../driver/testing/start-kv-node.ts";
import { stampGapMs } from "./time-entries.ts";

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;

function restarted({ clock, storage }: RunningKvNode): Promise<RunningKvNode> {
  return startLeader({ clock, storage });
}

/** Crashes a node and starts the next one on its disk. The crashed node's writes go nowhere. */
function crashed(running: RunningKvNode): Promise<RunningKvNode> {
  running.storage.crash();
  running.storage.loseUnsealed();
  return restarted(running);
}

async function msUntilGone({ clock, store }: RunningKvNode, key: string): Promise<number> {
  const fromMs = clock.nowMs();
  await clock.advanceUntil(() => store.get(utf8(key)) === undefined);
  return clock.nowMs() - fromMs;
}

describe("stampGapMs", () => {
  it.each([
    { leftMs: 600, gapMs: 500 },
    { leftMs: 4_000, gapMs: 2_000 },
    { leftMs: minuteMs, gapMs: 5_000 },
    { leftMs: 60 * minuteMs, gapMs: 36_000 },
    { leftMs: 30 * dayMs, gapMs: 20 * minuteMs },
  ])("is $gapMs ms with $leftMs ms left", ({ leftMs, gapMs }) => {
    expect(stampGapMs(leftMs)).toBe(gapMs);
  });
});

describe("An idle node with leases", () => {
  it("writes three times an hour for a key that expires in 30 days", async () => {
    const { clock, node, storage } = await startLeader({ options: { historyRetentionMs: 0 } });
    await resolved(clock, node.write(putFor("k", "v", 30 * dayMs)));
    storage.writes.length = 0;
    for (let minute = 0; minute < 65; minute++) {
      clock.stall(minuteMs - 250);
      await clock.advance(250);
    }
    expect(storage.writes.map(({ skipsSeal }) => skipsSeal)).toEqual([true, true, true]);
  });

  it("writes once per renewal of a 10 s lease, without a seal, until it rests", async () => {
    const { clock, node, storage } = await startLeader();
    await resolved(clock, node.write(grant(7, 10_000)));
    expect(storage.writes.at(-1)?.skipsSeal).toBe(false);
    storage.writes.length = 0;
    for (let renewal = 0; renewal < 5; renewal++) {
      await clock.advance(3_333);
      await resolved(clock, node.write(keepAlive(7)));
    }
    expect(storage.writes.map(({ skipsSeal }) => skipsSeal)).toEqual([true, true]);
  });
});

describe("A renewal", () => {
  it.each([
    { name: "alone", other: put("other", "v") },
    { name: "after a newer timestamp", other: grant(8, minuteMs) },
  ])("lasts for its TTL after a crash loses the unsealed batch: $name", async ({ other }) => {
    const running = await startLeader();
    const { clock, node } = running;
    await resolved(clock, node.write(grant(7, 10_000)));
    await resolved(clock, node.write(putBound("lock", 7)));
    await clock.advance(3_000);
    await resolved(clock, node.write(other));
    await clock.advance(300);
    await resolved(clock, node.write(keepAlive(7)));
    const renewedMs = clock.nowMs();
    await msUntilGone(await crashed(running), "lock");
    expect(clock.nowMs() - renewedMs).toBeGreaterThanOrEqual(10_000);
  });

  it("is sealed if an earlier write is still in flight", async () => {
    const { clock, node, storage } = await startLeader();
    await resolved(clock, node.write(grant(7, 10_000)));
    storage.automatic = false;
    for (const command of [put("k", "v"), keepAlive(7)]) {
      void node.write(command);
      await clock.advance(1);
    }
    expect(storage.writes.slice(-2).map(({ skipsSeal }) => skipsSeal)).toEqual([false, false]);
  });

  it("is sealed on every member of a cluster", async () => {
    const { clock, nodes, leader } = await startCluster();
    await resolved(clock, leader()!.node.write(grant(7, 10_000)));
    await resolved(clock, leader()!.node.write(keepAlive(7)));
    expect(nodes.flatMap(({ storage }) => storage.writes).some((w) => w.skipsSeal)).toBe(false);
  });
});

describe("Cluster time", () => {
  it("continues after a clean restart where it stopped", async () => {
    const running = await startLeader();
    const { clock, node } = running;
    await resolved(clock, node.write(putFor("k", "v", 10_000)));
    await clock.advance(4_000);
    await resolved(clock, node.driver.close());
    expect(await msUntilGone(await restarted(running), "k")).toBeCloseTo(6_000, -2);
  });

  it("is logged on close without waiting for a quorum", async () => {
    const cluster = await SnapshotCluster.start();
    const { clock, network } = cluster;
    const { node, storage } = cluster.leader();
    await resolved(clock, node.write(putFor("k", "v", minuteMs)));
    await clock.advance(1_000);
    network.cut(node.identity.nodeId);
    const { length } = storage.durable;
    const closed = node.driver.close();
    expect(node.driver.isIdle).toBe(true);
    await resolved(clock, closed);
    expect(storage.durable).toHaveLength(length + 1);
  });

  it("advances in a crash loop whose runs are shorter than the usual gap", async () => {
    let running = await startLeader();
    const { clock } = running;
    await resolved(clock, running.node.write(putFor("k", "v", 20_000)));
    let runs = 0;
    for (; runs < 20 && running.store.get(utf8("k")) !== undefined; runs++) {
      running = await crashed(running);
      await clock.advance(4_000);
    }
    // Each run also loses its last, unsealed time entry.
    expect(runs).toBeLessThanOrEqual(7);
  });
});
