import { describe, expect, it } from "vitest";
import type { MembershipConfiguration } from "../../../../raft/membership/configuration.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import { commandEntry } from "../../../../store/storage/testing/log-session.ts";
import { DRIVER_DEFAULTS, type DriverOptions } from "../options.ts";
import { LogBudget } from "./log-budget.ts";

const MIB = 2 ** 20;
const entry = commandEntry(1, 1, "x".repeat(MIB));

/** A node that writes values of 1 MiB and counts the bytes that reach its disk. All sizes are MiB. */
class CountingNode {
  readonly budget: LogBudget;
  readonly log = { preallocatedBytes: 0, bytesAfter: () => this.logSize * MIB };
  readonly snapshots = { newest: undefined as SnapshotLabel | undefined };
  readonly stateMachine = { snapshotRecords: 0 };
  /** The size of the log at each snapshot. */
  readonly intervals: number[] = [];
  logSize = 0;
  stored = 0;
  written = 0;
  #spareSize = 0;

  constructor(members: number, given: Partial<DriverOptions> = {}, replayedSize = 0) {
    const unset = [...Object.keys(DRIVER_DEFAULTS), "snapshotsKept"];
    const options = {
      ...DRIVER_DEFAULTS,
      ...given,
      unset: unset.filter((name) => !(name in given)),
    };
    const current = { members: new Array(members) } as unknown as MembershipConfiguration;
    const replayed = { bytes: replayedSize * MIB, entries: replayedSize, applyMs: 0 };
    this.budget = new LogBudget({ ...this, options, configuration: { current } }, replayed);
  }

  put(count: number, kind: "new" | "overwrite"): void {
    for (let i = 0; i < count; i++) {
      if (kind === "new") this.stateMachine.snapshotRecords += 1;
      this.#append();
      this.budget.entryApplied(entry);
      this.budget.applyTook(1);
      this.budget.measure();
      expect(this.budget.isDue).toBe(this.budget.excess >= 1);
      if (this.budget.isDue) this.#snapshot();
    }
  }

  #append(): void {
    this.stored += 1;
    this.logSize += 1;
    this.written += this.#spareSize >= 1 ? 1 : 2;
    if (this.#spareSize >= 1) this.#spareSize -= 1;
    else this.log.preallocatedBytes += MIB;
  }

  #snapshot(): void {
    const size = this.stateMachine.snapshotRecords;
    const mark = this.budget.mark();
    this.snapshots.newest = { bytes: size * MIB, lastIncluded: {} } as SnapshotLabel;
    this.budget.covered(mark);
    this.written += size;
    this.intervals.push(this.logSize);
    this.#spareSize = Math.min(this.#spareSize + this.logSize, this.budget.spareBytes / MIB);
    this.logSize = 0;
  }
}

describe("LogBudget", () => {
  it.each([100, 1_000, 4_000])(
    "writes at most 2.5 bytes per byte stored and stays below the log limit with %i MiB",
    (size) => {
      const node = new CountingNode(1);
      let [worst, fullest] = [0, 0];
      for (let step = 0; step < 8 * size; step++) {
        node.put(1, step < size ? "new" : "overwrite");
        if (step >= size) worst = Math.max(worst, node.written / node.stored);
        fullest = Math.max(fullest, (node.logSize * MIB) / node.budget.logBytesMax);
      }
      expect(worst).toBeLessThanOrEqual(2.5);
      expect(fullest).toBeLessThanOrEqual(0.5);
      expect(Math.max(...node.intervals)).toBeLessThanOrEqual(2.5 * size);
      expect(node.intervals.at(-1)).toBe(size);
    },
  );

  it.each([
    { name: "20 MiB without peers", members: 1, given: {}, interval: 20 },
    { name: "256 MiB with peers", members: 3, given: {}, interval: 256 },
    { name: "snapshotLogBytes", members: 1, given: { snapshotLogBytes: 2 * MIB }, interval: 2 },
  ])("takes a small snapshot every $name", ({ members, given, interval }) => {
    const node = new CountingNode(members, given);
    node.put(10, "new");
    node.put(600, "overwrite");
    expect(new Set(node.intervals)).toEqual(new Set([interval]));
  });

  it("counts the padding of small writes on a node without peers", () => {
    const { budget, ...node } = new CountingNode(1);
    budget.entryApplied(commandEntry(1, 1));
    node.log.bytesAfter = () => 20 * MIB;
    budget.measure();
    expect(budget.excess).toBe(1);
  });

  it.each([
    { name: "snapshotEntries", given: { snapshotEntries: 300 }, interval: 300 },
    { name: "logBytesMax", given: { logBytesMax: 1_600 * MIB }, interval: 800 },
  ])("does not delay a large snapshot beyond an explicit $name", ({ given, interval }) => {
    const node = new CountingNode(1, given);
    node.put(4_000, "new");
    expect(Math.max(...node.intervals)).toBe(interval);
    expect(node.budget.logBytesMax).toBeLessThanOrEqual(given.logBytesMax ?? Infinity);
  });

  it.each([
    { size: 10, lag: 0 },
    { size: 100, lag: 3 },
  ])(
    "reports a lag of $lag MiB for a snapshot of $size MiB that the log outruns",
    ({ size, lag }) => {
      const node = new CountingNode(3);
      node.put(size, "new");
      const mark = node.budget.mark();
      node.put(5, "overwrite");
      expect(node.budget.lagBytes(mark, 2 * MIB) / MIB).toBeCloseTo(lag);
    },
  );

  it("keeps a tail only for peers or on request, and grows it with the snapshot", () => {
    expect(new CountingNode(1).budget.tailBytes).toBe(0);
    expect(new CountingNode(1, { logTailBytes: 7 }).budget.tailBytes).toBe(7);
    const node = new CountingNode(2);
    expect(node.budget.tailBytes).toBe(1_024 * MIB);
    node.put(2_000, "new");
    node.put(4_000, "overwrite");
    expect(node.budget.tailBytes).toBe(2_000 * MIB);
  });

  it("keeps the log limit above a long log after a restart or a large deletion", () => {
    expect(new CountingNode(1, {}, 9_000).budget.logBytesMax).toBeGreaterThan(9_000 * MIB);
    const node = new CountingNode(1);
    node.put(5_000, "new");
    node.stateMachine.snapshotRecords = 0;
    node.put(1, "overwrite");
    expect(node.budget.logBytesMax).toBeGreaterThan(5_001 * MIB);
  });
});
