// @group long
import { expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, type NodeId, type Term } from "../../../../base/ids.ts";
import { silentLogger } from "../../../../base/ports/logger.ts";
import { KvStateMachine } from "../../../../store/kv/kv-state-machine.ts";
import { DiskReserve } from "../../../../store/kv/room/disk-reserve.ts";
import { MemoryQuota, NO_QUOTA } from "../../../../store/kv/room/memory-quota.ts";
import { withSystemRecords } from "../../members/system-pages.ts";
import { Counters } from "../metrics/metrics.ts";
import { DRIVER_DEFAULTS } from "../options.ts";
import { LogBudget } from "../snapshots/log-budget.ts";
import { put } from "../testing/commands.ts";
import { SizedPages } from "../testing/sized-pages.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { Checkpointer } from "./checkpointer.ts";

const MIB = 2 ** 20;
const term = 1 as Term;
const members = [{ id: 1 as NodeId, address: "a:1", status: "active" }] as const;
const configuration = { current: { logId: LOG_ORIGIN, members, outgoingVoters: undefined } };

function loneNode(cacheBytes: number) {
  const [clock, pages, counters] = [new VirtualClock(), new SizedPages(2 ** 40), new Counters()];
  const store = new KvStateMachine({}, { cacheBytes });
  store.paged.attach(pages);
  const shared = { stateMachine: store, pages, configuration };
  const options = { ...DRIVER_DEFAULTS, unset: Object.keys(DRIVER_DEFAULTS) };
  const budget = new LogBudget(
    { ...shared, options, log: {}, snapshots: { newest: undefined } },
    { bytes: 0, entries: 0, applyMs: 0 },
  );
  const checkpointer = new Checkpointer({
    ...{ ...shared, clock, counters, budget, state: store.paged, logger: silentLogger },
    ...{ authorId: members[0].id, node: { termAt: () => term }, isWithinEntry: () => false },
    ...{ resumeApply: () => undefined, onDurable: () => undefined },
    failed: (error) => expect.unreachable(String(error)),
  });
  return { clock, counters, store, budget, checkpointer };
}

it("writes at most 6 bytes per byte, in 2 checkpoints, for 100,000 random puts to 100,000 keys", async () => {
  const { clock, counters, store, budget, checkpointer } = loneNode(256 * MIB);
  const [keys, value] = [100_000, "v".repeat(200)];
  // A fixed cost keeps the counts independent of the machine.
  const applyMs = 0.006;
  const putAll = async (numberOf: (at: number) => number): Promise<number> => {
    let logBytes = 0;
    for (let at = 1; at <= keys; at++) {
      const command = put(`sessions/${String(numberOf(at)).padStart(11, "0")}`, value);
      const index = (store.lastApplied + 1) as LogIndex;
      store.apply(index, command);
      budget.entryApplied({ index, term, payload: { kind: "command", command } });
      budget.applyTook(applyMs);
      logBytes += command.length;
      if (at % 1_000 !== 0) continue;
      checkpointer.check();
      await clock.advance(10);
    }
    return logBytes;
  };
  await putAll((at) => at);
  const before = { ...counters };
  const logBytes = await putAll((at) => 1 + ((at * 61_813) % keys));
  expect(counters.checkpointsMade - before.checkpointsMade).toBe(2);
  const writtenBytes = logBytes + counters.checkpointBytes - before.checkpointBytes;
  expect(writtenBytes / (keys * 220)).toBeLessThan(6);
});

it.each([
  { cache: 1, changed: 1, applyMs: 150 },
  { cache: 32, changed: 32, applyMs: 150 },
  { cache: 96, changed: 64, applyMs: 300 },
  { cache: 4_096, changed: 2_064, applyMs: 360 },
])(
  "allows $changed MiB of changes and $applyMs ms of applying with a cache of $cache MiB",
  ({ cache, changed, applyMs }) => {
    const { store, budget } = loneNode(cache * MIB);
    expect(store.paged.changedBytesMax).toBe(changed * MIB);
    budget.applyTook(applyMs - 1);
    expect(budget.isDue).toBe(false);
    budget.applyTook(1);
    expect(budget.isDue).toBe(true);
  },
);

it.each([
  { duringMs: 100, dueMs: 360 },
  { duringMs: 200, dueMs: 280 },
  { duringMs: 400, dueMs: 150 },
])(
  "starts at $dueMs ms if $duringMs ms were applied during the last checkpoint",
  ({ duringMs, dueMs }) => {
    const { budget } = loneNode(256 * MIB);
    budget.applyTook(360);
    const mark = budget.mark();
    budget.applyTook(duringMs);
    budget.covered(mark);
    expect(budget.excess).toBeCloseTo(duringMs / dueMs);
  },
);

it("returns to checkpoints that fit in the reserve as the disk fills up", () => {
  const disk = new DiskReserve(() => undefined);
  const store = new KvStateMachine(
    { room: new MemoryQuota(NO_QUOTA, disk) },
    { cacheBytes: 256 * MIB },
  );
  const paged = withSystemRecords(
    store.paged,
    (root) => root,
    (restoration) => restoration,
  );
  const limits = [100_000, 2_208, 1_000, 0].map((free) => {
    disk.update({ freeBytes: free * MIB, sizeBytes: 2 ** 40 });
    return paged.changedBytesMax / MIB;
  });
  expect(limits).toEqual([144, 64, 32, 32]);
});
