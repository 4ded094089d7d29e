import { describe, expect, it } from "vitest";
import { EngineError } from "../../../../base/errors.ts";
import type { NodeId } from "../../../../base/ids.ts";
import type { MembershipChange } from "../../../../raft/entry.ts";
import { KvStateMachine } from "../../../../store/kv/kv-state-machine.ts";
import { put, text, utf8 } from "../testing/commands.ts";
import type { SnapshotOperation } from "../testing/manual-snapshots.ts";
import { follow, outcomeOf, type PromiseState } from "../testing/outcome.ts";
import { followerOf, SnapshotCluster } from "../testing/snapshot-cluster.ts";
import { fill, stateInSnapshot } from "../testing/snapshot-state.ts";

const addFour: MembershipChange = {
  kind: "addNode",
  nodeId: 4 as NodeId,
  address: "d:4",
  status: "readOnly",
};

describe("receiving a snapshot", () => {
  it("leaves either the old or the new state after a crash at any step", async () => {
    const states = new Set<string>();
    let steps = 0;
    for (let stopAt = 1; ; stopAt += 2) {
      const cluster = await SnapshotCluster.start();
      const lagging = followerOf(cluster);
      // Write twice, because a commit is recorded in the log only by a later batch.
      for (let times = 0; times < 2; times += 1) await fill(cluster.leader(), 1, 20, "old");
      await cluster.agreed();
      await cluster.leaveBehind(lagging, 60);
      let step = 0;
      cluster.storage(lagging).snapshots.fault = () => {
        step += 1;
        if (step === stopAt) cluster.crash(lagging);
        return undefined;
      };
      cluster.network.heal(lagging);
      const stopped = await cluster.clock.advanceUntil(
        () => step >= stopAt || cluster.agree(),
        20_000,
      );
      expect(stopped).toBe(true);
      if (step < stopAt) break;
      steps += 1;
      cluster.storage(lagging).snapshots.fault = () => undefined;
      await cluster.clock.advance(10);
      const { store } = await cluster.startNode(lagging);
      const [first, last] = ["key-0", "key-59"].map((key) => text(store.get(utf8(key))));
      states.add(`${first?.slice(0, 3)} ${last?.slice(0, 3)}`);
      expect(await cluster.agreed()).toBe(true);
    }
    expect(steps).toBeGreaterThan(8);
    expect([...states]).toEqual(["old undefined", "v0- v59"]);
  });

  const operations: SnapshotOperation[] = ["receive", "write", "commit"];
  it.each(operations)("resumes after the disk was full during %s", async (at) => {
    const cluster = await SnapshotCluster.start();
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    const full = new EngineError("DISK_FULL", "no room");
    let left = 2;
    let seen = 0;
    cluster.storage(lagging).snapshots.fault = (operation) => {
      if (operation === at) seen += 1;
      if (operation !== at || left === 0 || (at === "write" && seen % 11 !== 0)) return undefined;
      left -= 1;
      return full;
    };
    cluster.network.heal(lagging);
    expect(await cluster.agreed(120_000)).toBe(true);
    const { node } = cluster.node(lagging);
    expect(node.driver.metrics()).toMatchObject({
      snapshotReceiptFailures: 2,
      snapshotsInstalled: 1,
    });
    expect(cluster.storage(lagging).snapshots.handles).toBe(0);
  });

  it("stops the node if the durable snapshot cannot be loaded", async () => {
    const cluster = await SnapshotCluster.start();
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    const { node } = cluster.node(lagging);
    const broken = new EngineError("STORAGE_IO_ERROR", "EIO");
    cluster.storage(lagging).snapshots.fault = (operation) =>
      operation === "read" ? broken : undefined;
    cluster.network.heal(lagging);
    await cluster.clock.advanceUntil(() => node.driver.state === "failed");
    expect(node.driver.failure).toBe(broken);
  });

  it("tries again if there is no descriptor to open the received snapshot", async () => {
    const cluster = await SnapshotCluster.start();
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    const { snapshots } = cluster.storage(lagging);
    const { open } = snapshots;
    snapshots.open = () => {
      snapshots.open = open;
      return Promise.reject(new Error("opening failed", { cause: { code: "EMFILE" } }));
    };
    cluster.network.heal(lagging);
    expect(await cluster.agreed()).toBe(true);
    expect(cluster.node(lagging).node.driver.metrics().snapshotReceiptFailures).toBe(1);
  });

  it("logs one error and keeps running if the state machine cannot restore snapshots", async () => {
    const cluster = await SnapshotCluster.start();
    const lagging = followerOf(cluster);
    cluster.crash(lagging);
    const store = new KvStateMachine();
    Object.assign(store, { restore: undefined });
    const lines: string[] = [];
    const error = (line: string): number => lines.push(line);
    const logger = { info: () => undefined, warn: () => undefined, error };
    const { node } = await cluster.startNode(lagging, {}, { store, logger });
    await cluster.leaveBehind(lagging);
    cluster.network.heal(lagging);
    await cluster.clock.advance(5_000);
    expect(lines).toHaveLength(1);
    expect(lines[0]).toMatch(/lacks snapshot\(\) and restore\(\)/);
    expect(node.driver.state).toBe("running");
  });

  it("keeps received chunks when the node closes, and resumes from them", async () => {
    const cluster = await SnapshotCluster.start();
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    cluster.network.heal(lagging);
    await cluster.clock.advanceUntil(() => (cluster.storage(lagging).partialBytes ?? 0) > 10_000);
    const { node } = cluster.node(lagging);
    const closed = follow(node.driver.close());
    await cluster.clock.advanceUntil(() => closed().kind !== "pending");
    expect(outcomeOf(closed())).toBe("resolved");
    expect(cluster.storage(lagging).snapshots.handles).toBe(0);
    const kept = cluster.storage(lagging).partialBytes ?? 0;
    expect(kept).toBeGreaterThan(10_000);
    const again = await cluster.startNode(lagging);
    expect(await cluster.agreed()).toBe(true);
    const bytes = cluster.storage(lagging).snapshots.newest?.bytes ?? 0;
    const { snapshotChunksReceived } = again.node.driver.metrics();
    expect(snapshotChunksReceived).toBeLessThanOrEqual(Math.ceil((bytes - kept) / 1_024));
  });

  it("reports an unknown outcome for writes and membership changes in the replaced log", async () => {
    const cluster = await SnapshotCluster.start({ requestTimeoutMs: 60_000 });
    const old = cluster.leader();
    const { nodeId } = old.node.status();
    cluster.network.cut(nodeId);
    const lost: (() => PromiseState<unknown>)[] = [
      follow(old.node.write(put("a", "lost"))),
      follow(old.node.driver.changeMembership(addFour)),
    ];
    await cluster.clock.advanceUntil(
      () => cluster.leads() !== old && cluster.leads() !== undefined,
    );
    await fill(cluster.leader(), 100);
    await cluster.snapshot(cluster.leader());
    expect(lost.map((write) => outcomeOf(write()))).toEqual(["pending", "pending"]);
    cluster.network.heal(nodeId);
    expect(await cluster.agreed()).toBe(true);
    expect(lost.map((write) => outcomeOf(write()))).toEqual([
      "OUTCOME_UNKNOWN unknown",
      "OUTCOME_UNKNOWN unknown",
    ]);
    expect(old.node.driver.metrics()).toMatchObject({ snapshotsInstalled: 1, pendingProposals: 0 });
  });
});

describe("sending a snapshot", () => {
  it("continues when a newer snapshot appears, and retains the log entries that the follower needs", async () => {
    const cluster = await SnapshotCluster.start({ snapshotBytesPerSecond: 20_000 });
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    const leader = cluster.leader();
    const first = leader.storage.snapshots.newest?.lastIncluded.index ?? 0;
    cluster.network.heal(lagging);
    await cluster.clock.advanceUntil(() => (cluster.storage(lagging).partialBytes ?? 0) > 10_000);
    await fill(leader, 50, 200, "newer");
    const saved = follow(leader.node.driver.saveSnapshot());
    await cluster.clock.advance(1_000);
    expect(outcomeOf(saved())).toBe("resolved");
    expect(leader.storage.base.index).toBe(first);
    expect(await cluster.agreed()).toBe(true);
    expect(leader.node.driver.metrics()).toMatchObject({
      snapshotsSent: 1,
      transferHoldsDropped: 0,
    });
    await cluster.clock.advance(1_000);
    expect(leader.storage.base.index).toBeGreaterThan(first);
  });

  it("starts over when the log entries that the follower needs can no longer be retained", async () => {
    const bound = { snapshotBytesPerSecond: 20_000, logBytesMax: 30_000, logTailBytes: 2_000 };
    const cluster = await SnapshotCluster.start(bound);
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging, 100);
    const leader = cluster.leader();
    cluster.network.heal(lagging);
    await cluster.clock.advanceUntil(() => (cluster.storage(lagging).partialBytes ?? 0) > 5_000);
    await fill(leader, 100, 400, "newer");
    expect(await cluster.agreed(120_000)).toBe(true);
    expect(leader.node.driver.metrics().transferHoldsDropped).toBe(1);
    expect(cluster.node(lagging).node.driver.metrics().snapshotsInstalled).toBe(2);
  });

  it("respects the bandwidth limit without delaying heartbeats", async () => {
    const cluster = await SnapshotCluster.start({ snapshotBytesPerSecond: 8_000 });
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    const leader = cluster.leader();
    const { term } = leader.node.status();
    const bytes = leader.storage.snapshots.newest?.bytes ?? 0;
    const startedMs = cluster.clock.nowMs();
    cluster.network.heal(lagging);
    expect(await cluster.agreed()).toBe(true);
    const tookMs = cluster.clock.nowMs() - startedMs;
    expect(tookMs).toBeGreaterThan((bytes / 8_000) * 1_000 - 500);
    expect(tookMs).toBeLessThan((bytes / 8_000) * 1_000 + 3_000);
    expect(cluster.leader().node.status().term).toBe(term);
  });

  it("stops and closes the file when leadership is lost", async () => {
    const cluster = await SnapshotCluster.start({ snapshotBytesPerSecond: 8_000 });
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    const old = cluster.leader();
    cluster.network.heal(lagging);
    await cluster.clock.advanceUntil(() => old.storage.snapshots.handles === 1);
    cluster.network.cut(old.node.status().nodeId);
    await cluster.clock.advanceUntil(() => !old.node.driver.status().leaderReady);
    await cluster.clock.advance(10);
    expect(old.storage.snapshots.handles).toBe(0);
    expect(old.node.driver.metrics().snapshotsSending).toBe(0);
    cluster.network.heal(old.node.status().nodeId);
    expect(await cluster.agreed(120_000)).toBe(true);
  });

  it("aborts when the node closes", async () => {
    const cluster = await SnapshotCluster.start({ snapshotBytesPerSecond: 8_000 });
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    const old = cluster.leader();
    cluster.network.heal(lagging);
    await cluster.clock.advanceUntil(() => old.storage.snapshots.handles === 1);
    const closed = follow(old.node.driver.close());
    await cluster.clock.advanceUntil(() => closed().kind !== "pending");
    expect(outcomeOf(closed())).toBe("resolved");
    expect(old.storage.snapshots.handles).toBe(0);
    expect(old.storage.isOpen).toBe(false);
  });

  it("retries when the file is temporarily unreadable", async () => {
    const cluster = await SnapshotCluster.start();
    const lagging = followerOf(cluster);
    await cluster.leaveBehind(lagging);
    const { storage, node } = cluster.leader();
    let reads = 0;
    storage.snapshots.fault = (operation) => {
      if (operation === "read") reads += 1;
      return operation === "read" && reads <= 2
        ? new EngineError("STORAGE_IO_ERROR", "EIO")
        : undefined;
    };
    cluster.network.heal(lagging);
    expect(await cluster.agreed()).toBe(true);
    expect(node.driver.metrics()).toMatchObject({ snapshotSendFailures: 2, snapshotsSent: 1 });
    expect(storage.snapshots.handles).toBe(0);
  });
});

describe("a snapshot taken during an uncommitted membership change", () => {
  it("contains the configuration as of its last included entry", async () => {
    const cluster = await SnapshotCluster.start();
    const { node, storage } = cluster.leader();
    const { nodeId } = node.status();
    await fill(cluster.leader(), 5);
    cluster.network.cut(nodeId);
    const changing = follow(node.driver.changeMembership(addFour));
    const saving = follow(node.driver.saveSnapshot());
    await cluster.clock.advance(50);
    expect([changing().kind, saving().kind]).toEqual(["pending", "resolved"]);
    expect(node.driver.status().configuration.members).toHaveLength(4);
    cluster.crash(nodeId);
    const { covered } = await stateInSnapshot(storage, cluster.clock);
    expect(covered.configuration.members).toHaveLength(3);
  });
});

describe("a follower that receives competing snapshots", () => {
  it("replaces a crashed leader's partial snapshot with the new leader's", async () => {
    const cluster = await SnapshotCluster.start();
    const lagging = followerOf(cluster);
    const leads = cluster.leader().node.status().nodeId;
    const other = ([1, 2, 3] as NodeId[]).find((id) => id !== leads && id !== lagging) as NodeId;
    await fill(cluster.leader(), 50, 200, "early");
    await cluster.clock.advance(500);
    // The next leader has an older snapshot, so the snapshot index goes backward.
    await cluster.snapshot(cluster.node(other));
    await cluster.leaveBehind(lagging);
    cluster.network.heal(lagging);
    await cluster.clock.advanceUntil(() => (cluster.storage(lagging).partialBytes ?? 0) > 10_000);
    cluster.crash(leads);
    await cluster.clock.advanceUntil(() => cluster.leads() === cluster.node(other));
    expect(await cluster.agreed()).toBe(true);
  });
});
