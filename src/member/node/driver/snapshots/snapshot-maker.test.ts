import { describe, expect, it } from "vitest";
import { EngineError } from "../../../../base/errors.ts";
import type { LogIndex } from "../../../../base/ids.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import { KvStateMachine } from "../../../../store/kv/kv-state-machine.ts";
import type { WriteOutcome } from "../../../../store/kv/write-outcome.ts";
import { put } from "../testing/commands.ts";
import type { SnapshotOperation } from "../testing/manual-snapshots.ts";
import { follow, outcomeOf, resolved, settled } from "../testing/outcome.ts";
import { fill, stateFromEntries, stateInSnapshot } from "../testing/snapshot-state.ts";
import { startKvNode, startLeader } from "../testing/start-kv-node.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";

/** Retains the whole log so that a test can compare against it. */
const keepLog = { logTailBytes: 2 ** 40 };

/** A store in which each command takes `applyMs` to apply. */
class SlowStore extends KvStateMachine {
  applyMs = 0;
  readonly #clock: VirtualClock;

  constructor(clock: VirtualClock) {
    super();
    this.#clock = clock;
  }

  override apply(index: LogIndex, command: Uint8Array): WriteOutcome {
    this.#clock.stall(this.applyMs);
    return super.apply(index, command);
  }
}

describe("SnapshotMaker", () => {
  it("takes a snapshot each time snapshotEntries entries have been applied", async () => {
    const leader = await startLeader({ options: { snapshotEntries: 50, ...keepLog } });
    const { clock, storage, node } = leader;
    await fill(leader, 45);
    await clock.advance(100);
    expect(storage.snapshots.newest).toBeUndefined();
    await fill(leader, 10);
    await clock.advance(100);
    const first = storage.snapshots.newest?.lastIncluded.index ?? 0;
    expect(first).toBeGreaterThanOrEqual(50);
    await fill(leader, 5);
    await clock.advance(1_000);
    expect(node.driver.metrics().snapshotsMade).toBe(1);
    await fill(leader, 45);
    await clock.advance(100);
    expect(storage.snapshots.newest?.lastIncluded.index).toBeGreaterThanOrEqual(first + 50);
    expect(node.driver.metrics()).toMatchObject({ snapshotsMade: 2, snapshotsFailed: 0 });
  });

  it("captures exactly the state at the snapshot's index when requested during a long apply", async () => {
    const clock = new VirtualClock();
    const slow = new SlowStore(clock);
    const leader = await startLeader({
      clock,
      store: slow,
      options: { applySliceMs: 1, ...keepLog },
    });
    const { node, store, storage } = leader;
    slow.applyMs = 0.1;
    const apply = store.apply.bind(store);
    let saving: Promise<SnapshotLabel> | undefined;
    store.apply = (index, command) => {
      if (index === 100) saving = node.driver.saveSnapshot();
      return apply(index, command);
    };
    await fill(leader, 300);
    const label = await resolved(clock, saving!);
    expect(label.lastIncluded.index).toBeGreaterThanOrEqual(99);
    expect(label.lastIncluded.index).toBeLessThan(store.lastApplied);
    const entries = [...storage.durable];
    storage.crash();
    const { store: held } = await stateInSnapshot(storage, clock);
    expect(held.stateHash()).toBe(stateFromEntries(entries, label).stateHash());
  });

  it("takes a snapshot once the log has grown by snapshotLogBytes", async () => {
    const leader = await startLeader({ options: { snapshotLogBytes: 10_000, ...keepLog } });
    await fill(leader, 5, 1_000);
    await leader.clock.advance(100);
    expect(leader.storage.snapshots.newest).toBeUndefined();
    await fill(leader, 6, 1_000);
    await leader.clock.advance(100);
    expect(leader.storage.snapshots.newest).toBeDefined();
  });

  it.each([
    { name: "skips a snapshot that would take", records: 100_000, made: 0 },
    { name: "takes a snapshot that would not take", records: 0, made: 1 },
  ])("$name as long to load as the log takes to replay", async ({ records, made }) => {
    const clock = new VirtualClock();
    const store = new SlowStore(clock);
    const leader = await startLeader({ clock, store, options: keepLog });
    Object.defineProperty(store, "snapshotRecords", { get: () => store.revision * records });
    store.applyMs = 400;
    await fill(leader, 8);
    await clock.advance(1_000);
    expect(Math.min(1, leader.node.driver.metrics().snapshotsMade)).toBe(made);
  });

  it("takes a snapshot when applying was slow, even if the log is short", async () => {
    const clock = new VirtualClock();
    const store = new SlowStore(clock);
    const leader = await startLeader({ clock, store, options: keepLog });
    store.applyMs = 100;
    await fill(leader, 14);
    await clock.advance(1_000);
    expect(leader.storage.snapshots.newest).toBeUndefined();
    await fill(leader, 2);
    await clock.advance(1_000);
    expect(leader.node.driver.metrics().snapshotsMade).toBe(1);
    await fill(leader, 10);
    await clock.advance(1_000);
    expect(leader.node.driver.metrics().snapshotsMade).toBe(1);
  });

  it("takes a snapshot after a slow replay at startup", async () => {
    const clock = new VirtualClock();
    const leader = await startLeader({ clock, options: keepLog });
    await fill(leader, 20);
    await clock.advance(1_000);
    const { storage } = leader;
    expect(storage.snapshots.newest).toBeUndefined();
    storage.crash();
    const store = new SlowStore(clock);
    store.applyMs = 100;
    const again = await startLeader({ clock, storage, store, options: keepLog });
    await clock.advance(1_000);
    expect(again.node.driver.metrics().snapshotsMade).toBe(1);
  });

  it("captures exactly the state at the snapshot's index despite concurrent writes", async () => {
    const leader = await startLeader({ options: keepLog });
    const { clock, storage, node } = leader;
    await fill(leader, 300, 1_000);
    const writes: (() => { kind: string })[] = [];
    let pieces = 0;
    storage.snapshots.fault = (operation) => {
      if (operation !== "write") return undefined;
      pieces += 1;
      // Overwrite a frozen key and add a new one.
      writes.push(follow(node.write(put(`key-${pieces}`, "later"))));
      writes.push(follow(node.write(put(`new-${pieces}`, "later"))));
      return undefined;
    };
    const label = await resolved(clock, node.driver.saveSnapshot());
    await clock.advance(10);
    expect(pieces).toBeGreaterThan(5);
    expect(writes.map((write) => write().kind)).toEqual(writes.map(() => "resolved"));
    expect(label.lastIncluded.index).toBeLessThan(node.store.lastApplied);
    const entries = [...storage.durable];
    storage.crash();
    const { store, covered } = await stateInSnapshot(storage, clock);
    expect(covered.index).toBe(label.lastIncluded.index);
    expect(store.stateHash()).toBe(stateFromEntries(entries, label).stateHash());
    expect(entries[label.lastIncluded.index - 1]?.term).toBe(label.lastIncluded.term);
  });

  it("shares one snapshot among concurrent calls and takes another for a later call", async () => {
    const leader = await startLeader({ options: keepLog });
    const { clock, storage, node } = leader;
    await fill(leader, 100, 1_000);
    const frozen = node.store.lastApplied;
    let late: Promise<SnapshotLabel> | undefined;
    storage.snapshots.fault = (operation) => {
      if (operation === "commit") late ??= node.driver.saveSnapshot();
      else node.write(put("late", "1")).catch(() => undefined);
      return undefined;
    };
    const calls = [node.driver.saveSnapshot(), node.driver.saveSnapshot()];
    const [first, second] = await resolved(clock, Promise.all(calls));
    expect(first).toBe(second);
    expect(first?.lastIncluded.index).toBe(frozen);
    storage.snapshots.fault = () => undefined;
    const later = await resolved(clock, late ?? Promise.reject(new Error("not called")));
    expect(later.lastIncluded.index).toBe(node.store.lastApplied);
    expect(node.driver.metrics().snapshotsMade).toBe(2);
  });

  it("takes no snapshot if nothing was applied since the last one", async () => {
    const leader = await startLeader();
    const first = await resolved(leader.clock, leader.node.driver.saveSnapshot());
    const again = await resolved(leader.clock, leader.node.driver.saveSnapshot());
    expect(again).toBe(first);
    expect(leader.node.driver.metrics().snapshotsMade).toBe(1);
  });

  const steps: SnapshotOperation[] = ["create", "write", "commit"];
  it.each(steps)("survives a full disk during %s and retries later", async (at) => {
    const leader = await startLeader({ options: { snapshotEntries: 10, ...keepLog } });
    const { clock, storage, node } = leader;
    const full = new EngineError("DISK_FULL", "no room");
    storage.snapshots.fault = (operation) => (operation === at ? full : undefined);
    await fill(leader, 20);
    await clock.advance(900);
    expect(node.driver.metrics()).toMatchObject({ snapshotsMade: 0, snapshotsFailed: 1 });
    const asked = follow(node.driver.saveSnapshot());
    await clock.advance(100);
    expect(outcomeOf(asked())).toBe("DISK_FULL rejected");
    await clock.advance(10_000);
    const { snapshotsFailed } = node.driver.metrics();
    expect(snapshotsFailed).toBeGreaterThan(2);
    expect(snapshotsFailed).toBeLessThan(6);
    storage.snapshots.fault = () => undefined;
    await clock.advance(60_000);
    expect(node.driver.metrics().snapshotsMade).toBe(1);
    expect(storage.snapshots.handles).toBe(0);
    await fill(leader, 1);
    expect(node.driver.state).toBe("running");
  });

  it("keeps the node running when a snapshot write fails", async () => {
    const leader = await startLeader({ options: keepLog });
    const broken = new EngineError("STORAGE_IO_ERROR", "EIO");
    leader.storage.snapshots.fault = (operation) => (operation === "commit" ? broken : undefined);
    const asked = follow(leader.node.driver.saveSnapshot());
    await leader.clock.advance(100);
    expect(asked()).toMatchObject({ kind: "rejected", code: "STORAGE_IO_ERROR" });
    expect(leader.storage.snapshots.newest).toBeUndefined();
    await fill(leader, 1);
  });

  it("aborts a snapshot on close, and the close waits until the file is released", async () => {
    const leader = await startLeader({ options: keepLog });
    const { clock, storage, node } = leader;
    await fill(leader, 100, 1_000);
    const closing: Promise<void>[] = [];
    storage.snapshots.fault = (operation) => {
      if (operation === "write") closing.push(node.driver.close());
      return undefined;
    };
    const asked = follow(node.driver.saveSnapshot());
    const closed = follow(node.driver.closed);
    await clock.advance(100);
    expect([outcomeOf(asked()), outcomeOf(closed())]).toEqual(["CLOSED rejected", "resolved"]);
    expect(storage.snapshots).toMatchObject({ newest: undefined, handles: 0 });
    expect(clock.pending).toBe(0);
    expect(outcomeOf(await settled(node.driver.saveSnapshot()))).toBe("CLOSED rejected");
  });

  it("releases the state machine's snapshot view on success and on every failure", async () => {
    const store = new KvStateMachine();
    const freeze = store.snapshot.bind(store);
    let held = 0;
    let frozen = 0;
    store.snapshot = () => {
      const state = freeze();
      const release = state.release.bind(state);
      held += 1;
      frozen += 1;
      state.release = () => {
        held -= 1;
        release();
      };
      return state;
    };
    const leader = await startLeader({ store, options: keepLog });
    const { clock, storage, node } = leader;
    for (const at of ["create", "write", "commit", undefined]) {
      await fill(leader, 1, 20, at);
      const full = new EngineError("DISK_FULL", "no room");
      storage.snapshots.fault = (operation) => (operation === at ? full : undefined);
      await resolved(clock, settled(node.driver.saveSnapshot()));
    }
    expect([frozen, held]).toEqual([4, 0]);
  });

  it("rejects only the caller that aborts, and finishes the snapshot for the other callers", async () => {
    const { clock, node } = await startLeader();
    const aborting = new AbortController();
    const patient = follow(node.driver.saveSnapshot());
    const aborted = follow(node.driver.saveSnapshot({ signal: aborting.signal }));
    aborting.abort(new Error("enough"));
    await clock.advance(100);
    expect([outcomeOf(patient()), outcomeOf(aborted())]).toEqual(["resolved", "threw"]);
  });

  it("rejects a request if nothing has been applied or the state machine does not support snapshots", async () => {
    const { clock, node } = await startKvNode({ voters: ["a:1", "b:2"] });
    const early = follow(node.driver.saveSnapshot());
    const store = new KvStateMachine();
    Object.assign(store, { restore: undefined });
    const without = await startLeader({ store });
    const never = follow(without.node.driver.saveSnapshot());
    const file = follow(without.node.driver.openSnapshot());
    await clock.advance(10);
    expect(outcomeOf(early())).toBe("INVALID_REQUEST rejected");
    expect([outcomeOf(never()), outcomeOf(file())]).toEqual([
      "UNIMPLEMENTED rejected",
      "UNIMPLEMENTED rejected",
    ]);
  });

  it("opens the newest snapshot, taking one if there is none", async () => {
    const { clock, node, storage } = await startLeader();
    const file = await resolved(clock, node.driver.openSnapshot());
    expect(file.label).toEqual(storage.snapshots.newest);
    await file.close();
    const again = await resolved(clock, node.driver.openSnapshot());
    expect(again.label).toEqual(file.label);
    expect(node.driver.metrics().snapshotsMade).toBe(1);
  });

  it("opens the newer snapshot if the requested one was just replaced", async () => {
    const leader = await startLeader({ options: keepLog });
    const { clock, node, storage } = leader;
    await resolved(clock, node.driver.saveSnapshot());
    await fill(leader, 1);
    const { disk } = storage.snapshots;
    let opened = 0;
    storage.snapshots.fault = (operation) => {
      if (operation !== "open") return undefined;
      opened += 1;
      const [old] = disk.complete;
      if (opened > 1 || old === undefined) return undefined;
      const index = (old.label.lastIncluded.index + 1) as LogIndex;
      const lastIncluded = { term: old.label.lastIncluded.term, index };
      disk.complete = [{ bytes: old.bytes, label: { ...old.label, lastIncluded } }];
      return undefined;
    };
    const file = await resolved(clock, node.driver.openSnapshot());
    expect([opened, file.label]).toEqual([2, storage.snapshots.newest]);
    await file.close();
  });
});
