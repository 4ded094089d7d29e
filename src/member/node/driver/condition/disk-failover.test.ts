import { describe, expect, it } from "vitest";
import { put } from "../testing/commands.ts";
import { follow, outcomeOf } from "../testing/outcome.ts";
import { type RunningKvNode, startCluster } from "../testing/start-kv-node.ts";
import type { VirtualClock } from "../testing/virtual-clock.ts";

async function leaderAndOthers() {
  const cluster = await startCluster();
  const leader = cluster.leader();
  if (leader === undefined) throw new Error("no leader");
  const others = cluster.nodes.filter((each) => each !== leader);
  return { ...cluster, old: leader, others };
}

describe("DiskFailover", () => {
  it("transfers leadership to a voter with free space instead of rejecting writes", async () => {
    const { clock, old, others, leader } = await leaderAndOthers();
    const [full, roomy] = others as [RunningKvNode, RunningKvNode];
    full.storage.room(false);
    await clock.advance(300);
    const queued = follow(old.node.write(put("k", "1")));
    old.storage.room(false);
    const late = follow(old.node.write(put("k", "2")));
    await clock.advance(300);
    // Both writes are redirected to the next leader instead of failing permanently.
    expect([outcomeOf(queued()), outcomeOf(late())]).not.toContain("DISK_FULL rejected");
    expect(leader()).toBe(roomy);
    expect(old.node.health()).toMatchObject({ ready: true, replica: true });
    const follower = follow(old.node.write(put("k", "3")));
    await clock.advance(10);
    expect(outcomeOf(follower())).toBe("NOT_LEADER rejected");
  });

  it("rejects writes while every disk is full, until one has space again", async () => {
    const { clock, nodes, old, others, leader } = await leaderAndOthers();
    for (const { storage } of others) storage.room(false);
    await clock.advance(300);
    old.storage.room(false);
    const write = follow(old.node.write(put("k", "1")));
    await clock.advance(20_000);
    expect(outcomeOf(write())).toBe("DISK_FULL rejected");
    expect(leader()).toBe(old);
    const { reasons, ready } = old.node.health();
    expect({ ready, reasons }).toEqual({
      ready: true,
      reasons: ["the disk is full: the node rejects writes while it is leader"],
    });
    others[0]?.storage.room(true);
    await clock.advance(1_000);
    expect(leader()).toBe(others[0]);
    for (const { storage } of nodes) storage.room(true);
    await clock.advance(300);
    expect(nodes.map(({ node }) => node.health().reasons)).toEqual([[], [], []]);
  });

  it("transfers leadership when the leader's disk hangs", async () => {
    const { clock, old, leader } = await leaderAndOthers();
    old.storage.automatic = false;
    const write = follow(old.node.write(put("k", "0")));
    await clock.advance(2_000);
    expect([outcomeOf(write()), leader()]).toEqual(["resolved", old]);
    await writeFor(clock, old, 3_000);
    expect(leader()).not.toBe(old);
    expect(old.node.health().live).toBe(true);
    await clock.advance(7_000);
    expect(old.node.health()).toMatchObject({
      live: false,
      reasons: [expect.stringContaining("a disk write has been stalled for 1")],
    });
  });

  it("keeps leadership while most members' disks are slow, since an election would time out", async () => {
    const { clock, old, others, leader } = await leaderAndOthers();
    const slow = [old, others[0]!];
    for (const { storage } of slow) storage.automatic = false;
    for (let syncs = 0; syncs < 4; syncs += 1) {
      await writeFor(clock, old, 5_000);
      for (const { storage } of slow) storage.sync(1);
      await clock.advance(50);
    }
    expect(leader()).toBe(old);
  });
});

/** Writes every 100 ms and ignores the results. */
async function writeFor(clock: VirtualClock, to: RunningKvNode, durationMs: number): Promise<void> {
  for (let passedMs = 0; passedMs < durationMs; passedMs += 100) {
    to.node.write(put("k", `${passedMs}`)).catch(() => undefined);
    await clock.advance(100);
  }
}
