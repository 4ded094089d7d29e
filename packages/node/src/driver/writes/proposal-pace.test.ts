import type { NodeId } from "@d-engine/core";
import { describe, expect, it } from "vitest";
import { put, utf8 } from "../testing/commands.js";
import { follow, told } from "../testing/outcome.js";
import { startCluster } from "../testing/start-kv-node.js";

/** Three nodes whose disks take 4 ms for a write, and whose messages take `delayMs`, after some writes. */
async function busyCluster(delayMs: number) {
  const { clock, network, nodes, leader } = await startCluster();
  const { node, storage: disk } = leader()!;
  network.disturb = (message) => [{ message, delayMs }];
  for (const { storage } of nodes) storage.automatic = false;
  const sync = (): void => {
    for (const { storage } of nodes) storage.sync();
  };
  const write = (count: number) =>
    Array.from({ length: count }, (_, at) => follow(node.write(put(`k${at}`, "v"))));
  for (let round = 0; round < 20; round++) {
    const [first] = write(1);
    while (first!().kind === "pending") {
      await clock.advance(4);
      sync();
    }
  }
  // Right behind a tick, so that none comes within the next few milliseconds.
  const tick = { hasCome: false };
  const unsubscribe = node.driver.ticks.subscribe(() => (tick.hasCome = true));
  while (!tick.hasCome) await clock.advance(1);
  unsubscribe();
  const before = node.status().lastLogIndex;
  const logged = () => node.status().lastLogIndex - before;
  return { clock, node, disk, sync, write, logged };
}

describe("writes that come while others are not committed", () => {
  it("gather until those are, and are proposed together", async () => {
    const { clock, node, sync, write, logged } = await busyCluster(1);
    const all = write(8);
    await clock.advance(1);
    const batches = node.driver.metrics().batchesWritten;
    for (let turn = 0; turn < 3; turn++) {
      all.push(...write(20));
      await clock.advance(1);
    }
    expect(logged()).toBe(8);
    sync();
    await clock.advance(2);
    expect(logged()).toBe(68);
    expect(node.driver.metrics().batchesWritten).toBe(batches + 1);
    await clock.advance(2);
    sync();
    await clock.advance(2);
    expect(new Set(all.map((one) => told(one())))).toEqual(new Set(["resolved"]));
  });

  it("wait no longer than two ticks (L2)", async () => {
    const { clock, write, logged } = await busyCluster(1);
    write(8);
    await clock.advance(1);
    write(1);
    await clock.advance(11);
    expect(logged()).toBe(8);
    await clock.advance(10);
    expect(logged()).toBe(9);
  });

  it.each([
    { name: "with few callers", delayMs: 1, first: 7, next: 1 },
    { name: "when the members are far apart", delayMs: 10, first: 8, next: 1 },
    { name: "when they are many themselves", delayMs: 1, first: 8, next: 256 },
  ])("are proposed at once $name", async ({ delayMs, first, next }) => {
    const { clock, write, logged } = await busyCluster(delayMs);
    write(first);
    await clock.advance(1);
    write(next);
    await clock.advance(1);
    expect(logged()).toBe(first + next);
  });
});

describe("gathered writes whose predecessors are committed", () => {
  type Cluster = Awaited<ReturnType<typeof busyCluster>>;

  /** Commits eight writes, behind which one more has gathered. */
  async function commitEight({ clock, sync, write }: Cluster): Promise<void> {
    const [first] = write(8);
    await clock.advance(1);
    write(1);
    await clock.advance(3);
    sync();
    await clock.advance(1);
    expect(told(first!())).toBe("resolved");
  }

  async function commitAll({ clock, node, sync }: Cluster): Promise<void> {
    while (node.driver.metrics().pendingProposals > 0) {
      await clock.advance(4);
      sync();
    }
    await clock.advance(1);
  }

  /** Whether the ninth write is kept back. Nobody joins it, and all are committed afterwards. */
  async function waitsInVain(cluster: Cluster): Promise<boolean> {
    const before = cluster.logged();
    await commitEight(cluster);
    const isKept = cluster.logged() === before + 8;
    await commitAll(cluster);
    return isKept;
  }

  it("wait until seven eighths of the callers are there again", async () => {
    const cluster = await busyCluster(1);
    const { clock, node, write, logged } = cluster;
    await commitEight(cluster);
    write(6);
    await clock.advance(1);
    expect(logged()).toBe(8);
    write(1);
    await clock.advance(0);
    expect(logged()).toBe(16);
    await clock.advance(30);
    expect(node.driver.metrics().gatheringsExpired).toBe(0);
  });

  it("wait for them no longer than a commit takes (L2)", async () => {
    const cluster = await busyCluster(1);
    const { clock, node, logged } = cluster;
    await commitEight(cluster);
    await clock.advance(3);
    expect(logged()).toBe(8);
    await clock.advance(3);
    expect(logged()).toBe(9);
    expect(node.driver.metrics().gatheringsExpired).toBe(1);
  });

  it("seldom wait after sixteen waits have expired, until callers come in time again", async () => {
    const cluster = await busyCluster(1);
    const comeInTime = async (): Promise<void> => {
      await commitEight(cluster);
      cluster.write(7);
      await commitAll(cluster);
    };
    await comeInTime();
    const waited = [];
    for (let round = 0; round < 80; round++) if (await waitsInVain(cluster)) waited.push(round);
    expect(waited.slice(14)).toEqual([14, 15, 48]);
    expect(await waitsInVain(cluster)).toBe(false);
    await comeInTime();
    const after = [];
    for (let round = 0; round < 5; round++) after.push(await waitsInVain(cluster));
    expect(after).toEqual([true, true, true, true, false]);
  });

  it("leave no timer behind when the node stops", async () => {
    const cluster = await busyCluster(1);
    const { clock, node, disk } = cluster;
    await commitEight(cluster);
    disk.fail(new Error("the disk is gone"));
    await clock.advance(30);
    expect(node.driver.metrics()).toMatchObject({ pendingProposals: 0, gatheringsExpired: 0 });
  });

  it("are proposed before leadership is handed over", async () => {
    const cluster = await busyCluster(1);
    await commitEight(cluster);
    const { driver } = cluster.node;
    follow(driver.transferLeadership((cluster.node.status().nodeId === 1 ? 2 : 1) as NodeId));
    expect(cluster.logged()).toBe(9);
  });
});

it("asks for a round before the turn has ended, unless many readers waited for the last", async () => {
  const { clock, leader } = await startCluster();
  const { node } = leader()!;
  const soon: (() => void)[] = [];
  Object.assign(clock, { soon: (callback: () => void) => soon.push(callback) });
  const isAskedSoon = async (readers: number): Promise<boolean> => {
    const reads = Array.from({ length: readers }, () => follow(node.read([utf8("k")])));
    const isSoon = soon.length > 0;
    soon.pop()?.();
    await clock.advanceUntil(() => reads.every((read) => read().kind === "resolved"));
    return isSoon;
  };
  const asked = [];
  for (const readers of [7, 8, 1, 1]) asked.push(await isAskedSoon(readers));
  expect(asked).toEqual([true, true, false, true]);
});
