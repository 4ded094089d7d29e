import { describe, expect, it } from "vitest";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { LoopWatch } from "./loop-watch.ts";

async function afterTicks(delaysMs: readonly number[]): Promise<LoopWatch> {
  const clock = new VirtualClock();
  const watch = new LoopWatch(clock);
  for (const delayMs of delaysMs) {
    await clock.advance(10 + delayMs);
    watch.tick(delayMs);
  }
  return watch;
}

const free = (seconds: number): number[] => Array<number>(seconds * 100).fill(0);

describe("LoopWatch", () => {
  it("ignores short delays", async () => {
    const watch = await afterTicks([5, 99, 20]);
    expect([watch.blockedMs, watch.owedMs]).toEqual([0, 0]);
  });

  it("forgets a stall once the loop has run unblocked for the stall's duration or ten seconds, whichever is shorter", async () => {
    expect((await afterTicks([4_000, ...free(3)])).owedMs).toBe(1_000);
    expect((await afterTicks([60_000, ...free(6)])).owedMs).toBe(4_000);
    expect((await afterTicks([60_000, ...free(10)])).owedMs).toBe(0);
  });

  it("accumulates blocked time while the loop is blocked more often than not", async () => {
    const most = Array.from({ length: 5 }, () => [3_000, ...free(1)]).flat();
    const watch = await afterTicks(most);
    expect(watch.owedMs).toBe(9_000);
    expect(watch.blockedMs).toBe(15_000);
  });
});
