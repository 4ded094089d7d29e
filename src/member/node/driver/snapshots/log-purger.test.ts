import { describe, expect, it } from "vitest";
import { EngineError } from "../../../../base/errors.ts";
import type { LogId, LogIndex } from "../../../../base/ids.ts";
import { silentLogger } from "../../../../base/ports/logger.ts";
import type { InputEvent } from "../../../../raft/effects.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import type { RaftNode } from "../../../../raft/raft-node.ts";
import { KvStateMachine } from "../../../../store/kv/kv-state-machine.ts";
import { Counters } from "../metrics/metrics.ts";
import { put, text, utf8 } from "../testing/commands.ts";
import { follow, outcomeOf, resolved } from "../testing/outcome.ts";
import { fill } from "../testing/snapshot-state.ts";
import { startKvNode, startLeader } from "../testing/start-kv-node.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { LogPurger } from "./log-purger.ts";

describe("LogPurger", () => {
  it("purges the entries covered by a durable snapshot, except for a tail kept for followers", async () => {
    const leader = await startLeader({ options: { logTailBytes: 2_000 } });
    const { clock, storage, node } = leader;
    await fill(leader, 100);
    await clock.advance(1_000);
    expect(storage.base.index).toBe(0);
    const label = await resolved(clock, node.driver.saveSnapshot());
    await clock.advance(10);
    const { index } = storage.base;
    expect(index).toBeGreaterThan(70);
    expect(index).toBeLessThan(label.lastIncluded.index);
    expect(storage.durable[0]?.index).toBe(index + 1);
    expect(node.driver.logBytes).toBeGreaterThanOrEqual(2_000);
    expect(node.driver.status().base).toEqual(storage.base);
    await fill(leader, 10);
  });

  it("lets a node restart from the snapshot and the remaining log, even if that log is empty", async () => {
    const leader = await startLeader({ options: { logTailBytes: 0 } });
    const { clock, storage, node, store } = leader;
    await fill(leader, 100);
    await resolved(clock, node.driver.saveSnapshot());
    await clock.advance(10);
    expect(storage.durable).toHaveLength(0);
    expect(storage.base).toEqual(storage.snapshots.newest?.lastIncluded);
    const before = store.stateHash();
    storage.crash();
    const again = await resolved(clock, startKvNode({ clock, storage }));
    expect(again.store.stateHash()).toBe(before);
    expect(again.node.status().lastApplied).toBe(storage.base.index);
    await clock.advanceUntil(() => again.node.driver.leader.current !== undefined);
    await fill(again, 1, 20, "new");
    await resolved(clock, again.node.driver.saveSnapshot());
    await fill(again, 1, 20, "last");
    storage.crash();
    const third = await resolved(clock, startKvNode({ clock, storage }));
    await clock.advanceUntil(() => third.node.driver.leader.current !== undefined);
    expect(text(third.store.get(utf8("key-0")))).toMatch(/^last/);
    expect(text(third.store.get(utf8("key-99")))).toMatch(/^v99/);
  });

  it("drops the retained tail at the log size limit, then rejects writes until a snapshot frees space", async () => {
    const options = { logTailBytes: 9_900, logBytesMax: 10_000, retryAfterMs: 5 };
    const leader = await startLeader({ options });
    const { clock, storage, node } = leader;
    await fill(leader, 40);
    await resolved(clock, node.driver.saveSnapshot());
    await clock.advance(1_000);
    expect(node.driver.metrics()).toMatchObject({ logTailsDropped: 0, logPurges: 0 });
    const full = new EngineError("DISK_FULL", "no room");
    storage.snapshots.fault = () => full;
    await fill(leader, 60);
    await clock.advance(1_000);
    expect(node.driver.metrics()).toMatchObject({ logTailsDropped: 1, logPurges: 1 });
    await fill(leader, 40);
    await clock.advance(1_000);
    const refused = follow(node.write(put("k", "1")));
    const read = follow(node.read([utf8("key-1")]));
    await clock.advance(10);
    expect([outcomeOf(refused()), outcomeOf(read())]).toEqual([
      "RATE_LIMITED rejected",
      "resolved",
    ]);
    expect(node.driver.metrics().logFull).toBe(1);
    storage.snapshots.fault = () => undefined;
    await clock.advance(60_000);
    await fill(leader, 1);
    expect(node.driver.logBytes).toBeLessThan(1_000);
  });

  it("reports the log size, the limit and when writes will resume", async () => {
    const leader = await startLeader({ options: { logBytesMax: 1_000 } });
    leader.storage.snapshots.fault = () => new EngineError("DISK_FULL", "no room");
    await fill(leader, 20);
    await leader.clock.advance(1_000);
    await expect(leader.node.write(put("k", "1"))).rejects.toThrow(
      /the log is full at \d+ bytes \(logBytesMax is 1000\) and will be purged once/,
    );
  });

  it("does not limit the log size on a node that cannot take snapshots", async () => {
    const store = new KvStateMachine();
    Object.assign(store, { snapshot: undefined });
    const leader = await startLeader({ store, options: { logBytesMax: 1_000 } });
    await fill(leader, 50);
    await leader.clock.advance(2_000);
    await fill(leader, 50);
    expect(leader.node.driver.logBytes).toBeGreaterThan(10_000);
  });

  it("keeps running and retries when a purge fails", async () => {
    const leader = await startLeader({ options: { logTailBytes: 0 } });
    const { clock, storage, node } = leader;
    await fill(leader, 50);
    storage.purgeFault = () => new EngineError("STORAGE_IO_ERROR", "EIO");
    await resolved(clock, node.driver.saveSnapshot());
    await clock.advance(10);
    expect(node.driver.metrics()).toMatchObject({ logPurges: 0, logPurgeFailures: 1 });
    expect(storage.base.index).toBe(0);
    storage.purgeFault = () => undefined;
    await clock.advance(2_000);
    expect(node.driver.metrics().logPurges).toBe(1);
    expect(storage.base).toEqual(storage.snapshots.newest?.lastIncluded);
    await fill(leader, 5);
  });

  it.each([
    {
      name: "the applied index while a received snapshot awaits installation",
      applied: 5,
      durable: 9,
    },
    { name: "the durable index when the local disk is the slowest", applied: 9, durable: 5 },
    { name: "the entries that a tap holds", applied: 9, durable: 9, held: [5, 100] },
    { name: "the limit of a tap's hold requires", applied: 9, durable: 9, held: [2, 4] },
  ])("purges no further than $name", async ({ applied, durable, held }) => {
    const clock = new VirtualClock();
    const purged: LogId[] = [];
    const posted: InputEvent[] = [];
    const log = {
      bytes: 1,
      // Each entry takes one byte.
      purgePoint: (upTo: LogIndex, tailBytes: number) =>
        purged.length > 0 ? undefined : { term: 1, index: Math.min(upTo, 9 - tailBytes) },
      purge: async (base: LogId) => void purged.push(base),
    };
    const node = { status: () => ({ appliedIndex: applied, durableIndex: durable }) };
    const purger = new LogPurger({
      node: node as unknown as RaftNode,
      log: log as unknown as LogStore,
      savedIndex: () => 9 as LogIndex,
      clock,
      budget: { tailBytes: 0, configuredTailBytes: 0, logBytesMax: 1_000, spareBytes: 0 },
      logger: silentLogger,
      counters: new Counters(),
      hold: () => undefined,
      logTap: held && { hold: () => ({ index: held[0] as LogIndex, bytesMax: held[1]! }) },
      makeSnapshot: () => undefined,
      post: (event) => posted.push(event),
    });
    purger.check();
    await purger.close();
    const base = { term: 1, index: 5 };
    expect([posted, purged]).toEqual([[{ kind: "compact", base }], [base]]);
  });
});
