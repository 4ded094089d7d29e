import { expect, it } from "vitest";
import { LOG_ORIGIN, type LogIndex, type NodeId, type Term } from "../../../../base/ids.ts";
import { silentLogger } from "../../../../base/ports/logger.ts";
import { KvStateMachine } from "../../../../store/kv/kv-state-machine.ts";
import { Counters } from "../metrics/metrics.ts";
import type { BudgetMark } from "../snapshots/log-budget.ts";
import { put } from "../testing/commands.ts";
import { kv } from "../testing/kv-commands.ts";
import { SizedPages } from "../testing/sized-pages.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { Checkpointer } from "./checkpointer.ts";

const changedBytesMax = 2 ** 20;
const keys = 4_000;
const members = [{ id: 1 as NodeId, address: "a:1", status: "active" }] as const;

/** A store without history. Each run has a new checkpointer, as each process would. */
class Bed {
  readonly clock = new VirtualClock();
  readonly pages = new SizedPages(2 ** 40);
  readonly counters = new Counters();
  readonly store = new KvStateMachine({}, { changedBytesMax });

  static async filled(): Promise<Bed> {
    const bed = new Bed();
    bed.store.paged.attach(bed.pages);
    for (let from = 0; from < keys; from += 1_000) await bed.run(1_000, (at) => from + at);
    return bed;
  }

  /** Each run leaves some pages of its file that later runs do not replace. */
  async scatteredRuns(count: number, options?: RunOptions): Promise<void> {
    for (let run = 0; run < count; run++) {
      const numberOf = (at: number) => (at === 0 ? 30 * run : 2_000 + 20 * at) % keys;
      await this.run(90, numberOf, options);
    }
  }

  async run(count: number, numberOf: (at: number) => number, options: RunOptions = {}) {
    const { clock, pages, counters, store } = this;
    const mark = () => ({}) as BudgetMark;
    const checkpointer = new Checkpointer({
      ...{ clock, pages, counters, state: store.paged, stateMachine: store, logger: silentLogger },
      budget: { isDue: false, replayMs: 100, logBytes: 0, mark, covered: () => undefined },
      ...{ authorId: members[0].id, node: { termAt: () => 1 as Term } },
      configuration: { current: { logId: LOG_ORIGIN, members, outgoingVoters: undefined } },
      ...{ isWithinEntry: () => false, resumeApply: () => undefined, onDurable: () => undefined },
      failed: (error) => expect.unreachable(String(error)),
    });
    const apply = (command: Uint8Array) =>
      store.apply((store.lastApplied + 1) as LogIndex, command);
    for (let at = 0; at < count; at++) {
      apply(put(`k/${String(numberOf(at)).padStart(5, "0")}`, "v".repeat(300)));
    }
    apply(kv({ kind: "compact", revision: store.revision }));
    // The views of the earlier process hold no files.
    for (let tick = 0; tick < 10; tick++) store.paged.tick();
    if (options.lastsMs !== undefined) await clock.advance(options.lastsMs);
    if (options.ticksOnce) checkpointer.tick();
    await Promise.all([checkpointer.close(true), clock.advance(100)]);
  }
}

interface RunOptions {
  readonly lastsMs?: number;
  readonly ticksOnce?: boolean;
}

it.each([
  { name: "before the first tick", ticksOnce: false },
  { name: "while the cleaner is at work", ticksOnce: true },
])("keeps the files small over runs that end $name", async ({ ticksOnce }) => {
  const bed = await Bed.filled();
  const { bytes } = bed.pages;
  await bed.scatteredRuns(40, { ticksOnce });
  expect(bed.pages.bytes).toBeLessThan(2 * bytes);
});

it("does not delay the stop of a long run, but cleans its garbage in the next short one", async () => {
  const bed = await Bed.filled();
  const { bytes } = bed.pages;
  await bed.scatteredRuns(40, { lastsMs: 60_000 });
  expect(bed.counters.pageCleanings).toBe(0);
  expect(bed.pages.bytes).toBeGreaterThan(5 * bytes);
  await bed.scatteredRuns(1);
  expect(bed.pages.bytes).toBeLessThan(2 * bytes);
});
