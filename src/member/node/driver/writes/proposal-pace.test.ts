import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../../base/ids.ts";
import { put, utf8 } from "../testing/commands.ts";
import { follow, outcomeOf } from "../testing/outcome.ts";
import { startCluster } from "../testing/start-kv-node.ts";

/** Starts three warmed-up nodes with 4 ms disk writes and a network latency of `delayMs`. */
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
  // Start just after a tick, so that none occurs in the next few milliseconds.
  const tick = { hasCome: false };
  const unsubscribe = node.driver.ticks.subscribe(() => (tick.hasCome = true));
  while (!tick.hasCome) await clock.advance(1);
  unsubscribe();
  const before = node.status().lastLogIndex;
  const logged = () => node.status().lastLogIndex - before;
  return { clock, node, disk, sync, write, logged };
}

describe("writes that arrive while earlier ones are uncommitted", () => {
  it("are batched into one proposal after the earlier writes commit", async () => {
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
    expect(new Set(all.map((one) => outcomeOf(one())))).toEqual(new Set(["resolved"]));
  });

  it("are delayed for at most two ticks", async () => {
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
    { name: "when there are few callers", delayMs: 1, first: 7, next: 1 },
    { name: "when network latency is high", delayMs: 10, first: 8, next: 1 },
    { name: "when they fill a batch", delayMs: 1, first: 8, next: 256 },
  ])("are proposed immediately $name", async ({ delayMs, first, next }) => {
    const { clock, write, logged } = await busyCluster(delayMs);
    write(first);
    await clock.advance(1);
    write(next);
    await clock.advance(1);
    expect(logged()).toBe(first + next);
  });
});

describe("a write batch whose predecessor has committed", () => {
  type Cluster = Awaited<ReturnType<typeof busyCluster>>;

  /** Commits eight writes, with a ninth batched behind them. */
  async function commitEight({ clock, sync, write }: Cluster): Promise<void> {
    const [first] = write(8);
    await clock.advance(1);
    write(1);
    await clock.advance(3);
    sync();
    await clock.advance(1);
    expect(outcomeOf(first!())).toBe("resolved");
  }

  async function commitAll({ clock, node, sync }: Cluster): Promise<void> {
    while (node.driver.metrics().pendingProposals > 0) {
      await clock.advance(4);
      sync();
    }
    await clock.advance(1);
  }

  /** Returns whether the ninth write lingers when no other write joins it, then commits all. */
  async function waitsInVain(cluster: Cluster): Promise<boolean> {
    const before = cluster.logged();
    await commitEight(cluster);
    const isKept = cluster.logged() === before + 8;
    await commitAll(cluster);
    return isKept;
  }

  it("waits until seven eighths of the previous batch's callers have written again", async () => {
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

  it("lingers for at most one commit latency", async () => {
    const cluster = await busyCluster(1);
    const { clock, node, logged } = cluster;
    await commitEight(cluster);
    await clock.advance(3);
    expect(logged()).toBe(8);
    await clock.advance(3);
    expect(logged()).toBe(9);
    expect(node.driver.metrics().gatheringsExpired).toBe(1);
  });

  it("rarely lingers after sixteen waits have timed out, until callers write again in time", async () => {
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

  it("leaves no timer running when the node stops", async () => {
    const cluster = await busyCluster(1);
    const { clock, node, disk } = cluster;
    await commitEight(cluster);
    disk.fail(new Error("the disk is gone"));
    await clock.advance(30);
    expect(node.driver.metrics()).toMatchObject({ pendingProposals: 0, gatheringsExpired: 0 });
  });

  it("is proposed before leadership is transferred", async () => {
    const cluster = await busyCluster(1);
    await commitEight(cluster);
    const { driver } = cluster.node;
    follow(driver.transferLeadership((cluster.node.status().nodeId === 1 ? 2 : 1) as NodeId));
    expect(cluster.logged()).toBe(9);
  });
});

it("requests a read index without delay, unless the previous round had many readers", async () => {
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
