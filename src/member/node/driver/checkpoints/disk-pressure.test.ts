import { describe, expect, it } from "vitest";
import { Prng } from "../../../../../test/raft/random/prng.ts";
import { LOG_ORIGIN, type LogIndex, type NodeId, type Term } from "../../../../base/ids.ts";
import { silentLogger } from "../../../../base/ports/logger.ts";
import { KvStateMachine } from "../../../../store/kv/kv-state-machine.ts";
import { DiskReserve } from "../../../../store/kv/room/disk-reserve.ts";
import { MemoryQuota, NO_QUOTA } from "../../../../store/kv/room/memory-quota.ts";
import { Slab } from "../../../../wire/codec/slab.ts";
import { encodeDelete } from "../../../../wire/codec/write-command-encoder.ts";
import { Counters } from "../metrics/metrics.ts";
import type { BudgetMark } from "../snapshots/log-budget.ts";
import { put, utf8 } from "../testing/commands.ts";
import { kv } from "../testing/kv-commands.ts";
import { SizedPages } from "../testing/sized-pages.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { Checkpointer } from "./checkpointer.ts";

const MIB = 2 ** 20;
const sizeBytes = 4 * MIB;
const tickMs = 500;
const heldTicksMax = 60;
const keyOf = (at: number): string => `k/${String(at).padStart(5, "0")}`;
const slab = new Slab();

/** A store without history and its checkpointer, on a disk with a reserve of 1 MiB. */
class Bed {
  readonly clock = new VirtualClock();
  readonly pages = new SizedPages(sizeBytes);
  readonly counters = new Counters();
  readonly disk = new DiskReserve(() => ({ freeBytes: this.pages.freeBytes(), sizeBytes }));
  readonly store = new KvStateMachine(
    { room: new MemoryQuota(NO_QUOTA, this.disk) },
    { changedBytesMax: this.disk.reserveBytes / 5 },
  );
  readonly budget = {
    isDue: false,
    replayMs: 0,
    logBytes: 0,
    mark: () => ({}) as BudgetMark,
    covered: () => {
      this.budget.logBytes = 0;
    },
  };
  readonly checkpointer: Checkpointer;
  keys = 0;
  keptRevisions = 0;
  isWithinEntry = false;
  /** The longest time for which applying was held. */
  heldTicks = 0;

  constructor() {
    this.store.paged.attach(this.pages);
    const members = [{ id: 1 as NodeId, address: "a:1", status: "active" }] as const;
    this.checkpointer = new Checkpointer({
      ...{ clock: this.clock, pages: this.pages, counters: this.counters, budget: this.budget },
      ...{ state: this.store.paged, stateMachine: this.store, logger: silentLogger },
      authorId: 1 as NodeId,
      node: { termAt: () => 1 as Term },
      configuration: { current: { logId: LOG_ORIGIN, members, outgoingVoters: undefined } },
      isWithinEntry: () => this.isWithinEntry,
      resumeApply: () => undefined,
      onDurable: () => undefined,
      failed: (error) => expect.unreachable(String(error)),
    });
  }

  static async full(): Promise<Bed> {
    const bed = new Bed();
    while (!bed.disk.isFull) await bed.apply(put(keyOf(bed.keys++), "v".repeat(500)));
    await bed.ticks(2);
    return bed;
  }

  /** Applies a command as soon as the checkpointer allows it. A long one lets it work before the end. */
  async apply(command: Uint8Array, isLong = false): Promise<void> {
    const { store, checkpointer } = this;
    for (let ticks = 0; checkpointer.holdsApply; ticks++) {
      expect(ticks, "the ticks for which applying was held").toBeLessThan(heldTicksMax);
      this.heldTicks = Math.max(this.heldTicks, ticks);
      await (ticks === 0
        ? this.clock.advanceUntil(() => !checkpointer.holdsApply, tickMs)
        : this.ticks(1));
    }
    store.apply((store.lastApplied + 1) as LogIndex, command);
    if (isLong) {
      this.isWithinEntry = true;
      checkpointer.check();
      await this.clock.turn();
      this.isWithinEntry = false;
    }
    const revision = store.revision - this.keptRevisions;
    if (revision > store.oldestRevision) {
      const compact = kv({ kind: "compact", revision });
      store.apply((store.lastApplied + 1) as LogIndex, compact);
    }
    checkpointer.check();
  }

  /** Deletes every third key, in an order that touches all files all the time. */
  async deleteThird(afterEach?: () => Promise<void> | void): Promise<void> {
    const count = Math.floor(this.keys / 3);
    for (let at = 0; at < count; at++) {
      await this.apply(encodeDelete(slab, utf8(keyOf(3 * ((at * 7_919) % count)))));
      await afterEach?.();
    }
  }

  async ticks(count: number): Promise<void> {
    for (let tick = 0; tick < count; tick++) {
      this.disk.measure();
      this.checkpointer.tick();
      await this.clock.advance(tickMs);
    }
  }
}

it("a clean stop gives a root to the pages that a long entry has flushed", async () => {
  const bed = new Bed();
  bed.isWithinEntry = true;
  await bed.apply(put("large", "v".repeat(MIB / 2)));
  await bed.clock.advance(tickMs);
  expect([bed.pages.bytes > 0, bed.counters.checkpointsMade]).toEqual([true, 0]);
  bed.isWithinEntry = false;
  await Promise.all([bed.checkpointer.close(true), bed.clock.advance(tickMs)]);
  expect(bed.counters.checkpointsMade).toBe(1);
});

describe("A checkpointer on a full disk", () => {
  it("cleans as fast as scattered deletes make garbage, and gives their space back", async () => {
    const bed = await Bed.full();
    const { bytes } = bed.pages;
    let freeBytesMin = sizeBytes;
    await bed.deleteThird(() => {
      freeBytesMin = Math.min(freeBytesMin, bed.pages.freeBytes());
    });
    expect(freeBytesMin).toBeGreaterThan(0.6 * MIB);
    await bed.ticks(2);
    expect(bed.counters.checkpointsFailed).toBe(0);
    expect(bed.disk.isFull).toBe(false);
    expect(bed.pages.bytes).toBeLessThan(bytes);
    expect(bed.heldTicks).toBe(0);
  });

  it.each([7, 9])(
    "leaves space for the log while deletes arrive during a pass of cleaning (seed %i)",
    async (seed) => {
      const bed = await Bed.full();
      const { clock, pages } = bed;
      const random = new Prng(seed);
      bed.keptRevisions = random.int(0, 1_500);
      const pauseShare = random.next() / 4;
      pages.sizeBytes += (random.next() * MIB) / 8;
      pages.sync = () => new Promise((resolve) => clock.setTimer(random.int(1, 20), resolve));
      await bed.deleteThird(async () => {
        if (random.next() < pauseShare) await clock.advance(1);
      });
      expect(bed.counters.checkpointsFailed).toBe(0);
      // A log segment can be a tenth of the reserve.
      expect(pages.freeBytesMin).toBeGreaterThan(bed.disk.reserveBytes / 10);
    },
  );

  it("waits for the files that views keep, instead of running out of space", async () => {
    const bed = await Bed.full();
    await bed.deleteThird(() => bed.store.paged.forest.space.freeze());
    await bed.ticks(24);
    expect(bed.counters.checkpointsFailed).toBe(0);
    expect(bed.disk.isFull).toBe(false);
  });

  it.each([22, 30, 60])(
    "always has space for a checkpoint while ranges are deleted one after another (seed %i)",
    async (seed) => {
      const bed = await Bed.full();
      const random = new Prng(seed);
      const [length, longShare, tickShare] = [
        random.int(20, 170),
        random.next(),
        random.next() / 8,
      ];
      bed.keptRevisions = random.int(0, 8);
      for (let from = 0; from < bed.keys; from += length) {
        const [key, rangeEnd] = [utf8(keyOf(from)), utf8(keyOf(from + length))];
        await bed.apply(kv({ kind: "deleteRange", key, rangeEnd }), random.next() < longShare);
        bed.store.paged.forest.space.freeze();
        if (random.next() < tickShare) await bed.ticks(1);
      }
      await bed.ticks(40);
      expect([bed.counters.checkpointsFailed, bed.disk.isFull]).toEqual([0, false]);
    },
  );

  it("takes a checkpoint between two long entries", async () => {
    const bed = await Bed.full();
    bed.pages.sizeBytes -= MIB / 8;
    await bed.apply(put("large", "v".repeat(MIB / 4)), true);
    const { lastApplied } = bed.store;
    await bed.apply(put("next", ""));
    expect([bed.pages.newest?.index, bed.heldTicks]).toEqual([lastApplied, 0]);
  });

  it("waits for the files that views keep, even after a checkpoint has failed", async () => {
    const bed = await Bed.full();
    bed.store.paged.forest.space.freeze();
    await bed.apply(kv({ kind: "deleteRange", key: utf8("k/"), rangeEnd: utf8(keyOf(1_000)) }));
    await bed.ticks(2);
    bed.pages.sizeBytes = bed.pages.bytes;
    bed.store.apply((bed.store.lastApplied + 1) as LogIndex, put("next", ""));
    bed.checkpointer.request();
    await bed.ticks(1);
    expect(bed.counters.checkpointsFailed).toBeGreaterThan(0);
    expect(bed.checkpointer.holdsApply).toBe(true);
  });

  it("resumes applying if a download keeps the files for too long", async () => {
    const bed = await Bed.full();
    bed.store.paged.forest.space.freeze().hold();
    await bed.apply(kv({ kind: "deleteRange", key: utf8("k/"), rangeEnd: utf8(keyOf(1_000)) }));
    await bed.apply(put("next", ""));
    bed.pages.sizeBytes -= 0.25 * MIB;
    await bed.ticks(20);
    expect(bed.pages.bytes).toBeGreaterThan(bed.store.paged.counts.fileBytes + MIB / 4);
    expect(bed.pages.freeBytes()).toBeLessThan(0.4 * MIB);
    expect(bed.checkpointer.holdsApply).toBe(false);
  });

  it("takes a checkpoint at the next tick if that lets go of some log", async () => {
    const bed = await Bed.full();
    for (let at = 0; at < 100; at++) await bed.apply(put("lock", String(at)));
    bed.budget.logBytes = MIB / 10;
    await bed.ticks(1);
    expect(bed.pages.newest?.index).toBe(bed.store.lastApplied);
  });

  it("writes nothing once there is nothing to gain", async () => {
    const bed = await Bed.full();
    bed.pages.sizeBytes -= MIB / 4;
    await bed.apply(put("lock", ""));
    await bed.ticks(24);
    const { created } = bed.pages;
    await bed.ticks(200);
    expect(bed.disk.isFull).toBe(true);
    expect(bed.pages.created).toBe(created);
  });

  it("repeats a checkpoint that did not fit as soon as there is space", async () => {
    const bed = await Bed.full();
    bed.pages.sizeBytes = 0;
    await bed.apply(put("lock", ""));
    bed.checkpointer.request();
    await bed.ticks(40);
    expect(bed.counters.checkpointsFailed).toBeGreaterThan(2);
    bed.pages.sizeBytes = sizeBytes;
    await bed.ticks(1);
    expect(bed.pages.newest?.index).toBe(bed.store.lastApplied);
  });
});
