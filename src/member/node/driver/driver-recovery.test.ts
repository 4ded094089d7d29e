import { describe, expect, it } from "vitest";
import { EngineError } from "../../../base/errors.ts";
import {
  type BatchId,
  LOG_ORIGIN,
  type LogIndex,
  type NodeId,
  type Term,
} from "../../../base/ids.ts";
import type { Entry, MembershipChange } from "../../../raft/entry.ts";
import type { MembershipConfiguration } from "../../../raft/membership/configuration.ts";
import { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { recoverState } from "./recovery/recovery.ts";
import { ManualStorage } from "./testing/manual-storage.ts";
import { startKvNode } from "./testing/start-kv-node.ts";
import { VirtualClock } from "./testing/virtual-clock.ts";

const add = (id: number): MembershipChange => ({
  kind: "addNode",
  nodeId: id as NodeId,
  address: `n:${id}`,
  status: "promotable",
});

/** Creates a log with one entry per change, of which the first `committed` are committed. */
async function diskWith(changes: readonly MembershipChange[], committed: number) {
  const clock = new VirtualClock();
  const storage = new ManualStorage(clock);
  const identity = {
    nodeId: 1 as NodeId,
    clusterId: "c".repeat(32),
    instanceId: "1".repeat(32),
    bootstrap: {
      logId: LOG_ORIGIN,
      members: [{ id: 1 as NodeId, address: "a:1", status: "active" as const }],
      outgoingVoters: undefined,
    },
    joinedAt: LOG_ORIGIN.index,
  };
  const { log, close } = await storage.open({ createIdentity: () => identity });
  const entries = changes.map(
    (change, at): Entry => ({
      index: (at + 1) as LogIndex,
      term: 1 as Term,
      payload: { kind: "config", change },
    }),
  );
  log.write({
    batch: 1 as BatchId,
    hardState: undefined,
    entries,
    commitIndex: committed as LogIndex,
  });
  await close();
  return { clock, storage };
}

const ids = ({ members }: MembershipConfiguration) => members.map(({ id }) => id);

describe("recover", () => {
  it.each([
    { name: "an idle process", waitMs: 0, yields: 40 },
    { name: "a busy process", waitMs: 50, yields: 10 },
    { name: "a blocked process", waitMs: 5_000, yields: 6 },
  ])("yields $yields times in a replay of 640 ms in $name", async ({ waitMs, yields }) => {
    const entries = Array.from({ length: 641 }, (_, at) => ({
      index: at + 1,
      term: 1,
      payload: { kind: "noop" },
    }));
    const recovered = { base: LOG_ORIGIN, last: entries.at(-1), commitIndex: entries.length };
    const log = { recovered, read: async () => entries };
    const storage = {
      log,
      snapshots: {},
      identity: { bootstrap: { logId: LOG_ORIGIN, members: [] } },
    };
    const stateMachine = new KvStateMachine();
    let count = 0;
    const clock = {
      nowMs: () => stateMachine.lastApplied + count * waitMs,
      defer(resume: () => void) {
        count += 1;
        resume();
      },
    };
    await recoverState({ storage, stateMachine, clock } as never);
    expect(count).toBe(yields);
  });

  it("applies committed membership changes and passes the uncommitted ones to the Raft core", async () => {
    const disk = await diskWith([add(2), add(3)], 1);
    const { node } = await startKvNode(disk);
    expect(ids(node.driver.configuration)).toEqual([1, 2]);
    expect(ids(node.status().configuration)).toEqual([1, 2, 3]);
    await disk.clock.advance(3_000);
    expect(ids(node.driver.configuration)).toEqual([1, 2, 3]);
  });

  it("notifies the state machine of the members after each configuration entry", async () => {
    const disk = await diskWith([add(2), add(3)], 2);
    const store = new KvStateMachine();
    const told: [number, number[]][] = [];
    const watched = Object.assign(store, {
      configured: (to: MembershipConfiguration) => told.push([store.lastApplied, ids(to)]),
    });
    await startKvNode({ ...disk, store: watched });
    expect(told).toEqual([
      [1, [1, 2]],
      [2, [1, 2, 3]],
    ]);
  });

  it("reports corruption found while earlier entries are still being applied", async () => {
    const { clock, storage } = await diskWith([add(2), add(3)], 2);
    const open = storage.open.bind(storage);
    storage.open = async (options) => {
      const opened = await open(options);
      const { log } = opened;
      const read = log.read.bind(log);
      log.read = (from, _to, bytesMax) =>
        from === 1
          ? read(from, (from + 1) as LogIndex, bytesMax)
          : Promise.reject(new EngineError("DATA_CORRUPTION", "entry 2 is damaged"));
      return opened;
    };
    // Make every clock check find that the time slice is used up.
    const nowMs = clock.nowMs.bind(clock);
    let workedMs = 0;
    clock.nowMs = () => {
      workedMs += 20;
      return nowMs() + workedMs;
    };
    const started = startKvNode({ clock, storage }).catch((error: unknown) => error);
    // An unhandled rejection would crash the process at this point.
    await new Promise((resolve) => setImmediate(resolve));
    await clock.turn();
    expect(await started).toMatchObject({ code: "DATA_CORRUPTION" });
  });

  it("does not report running out of memory as corruption", async () => {
    const disk = await diskWith([add(2)], 1);
    const error = new RangeError("Array buffer allocation failed");
    const store = Object.assign(new KvStateMachine(), {
      configured: () => {
        throw error;
      },
    });
    await expect(startKvNode({ ...disk, store })).rejects.toBe(error);
  });

  it("tracks membership changes that a persistent state machine has already applied", async () => {
    const disk = await diskWith([add(2), add(3)], 2);
    const store = new KvStateMachine();
    store.skip(1 as LogIndex);
    store.skip(2 as LogIndex);
    const { node } = await startKvNode({ ...disk, store });
    expect(ids(node.driver.configuration)).toEqual([1, 2, 3]);
  });
});
