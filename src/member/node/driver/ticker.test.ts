import { describe, expect, it } from "vitest";
import { ClockWatch } from "../../../base/clock-watch.ts";
import { VirtualClock } from "./testing/virtual-clock.ts";
import { Ticker } from "./ticker.ts";

/** Creates a ticker with default settings whose next work is due at `dueMs`. */
function newTicker() {
  const clock = new VirtualClock();
  const startMs = clock.nowMs();
  const ticks: number[] = [];
  const late: number[] = [];
  const bench = { clock, ticks, late, dueMs: Number.POSITIVE_INFINITY };
  const ticker = new Ticker({
    clock,
    clocks: new ClockWatch(clock, 100),
    heartbeatIntervalMs: 100,
    electionTimeoutMs: 1_000,
    onTick: (lateMs) => {
      ticks.push(clock.nowMs() - startMs);
      late.push(lateMs);
    },
    onClockJump: () => undefined,
    tickDueMs: () => bench.dueMs,
  });
  ticker.tick();
  return Object.assign(bench, { ticker, startMs });
}

describe("Ticker", () => {
  it("ticks four times a second while idle", async () => {
    const { clock, ticks } = newTicker();
    await clock.advance(1_000);
    expect(ticks).toEqual([0, 250, 500, 750, 1_000]);
  });

  it("ticks ten times per heartbeat interval while busy", async () => {
    const bench = newTicker();
    bench.dueMs = 0;
    bench.ticker.review();
    await bench.clock.advance(40);
    expect(bench.ticks).toEqual([0, 10, 20, 30, 40]);
  });

  it("ticks when work becomes due, not earlier", async () => {
    const bench = newTicker();
    bench.dueMs = bench.startMs + 99;
    bench.ticker.review();
    await bench.clock.advance(99);
    expect(bench.ticks).toEqual([0]);
    await bench.clock.advance(1);
    expect(bench.ticks).toEqual([0, 100]);
  });

  it("merges a regular tick with work that is due just after it", async () => {
    const bench = newTicker();
    bench.dueMs = bench.startMs + 505;
    await bench.clock.advance(510);
    expect(bench.ticks).toEqual([0, 250, 506]);
  });

  it("does not postpone a tick when other events occur", async () => {
    const bench = newTicker();
    bench.dueMs = bench.startMs + 99;
    bench.ticker.review();
    for (let at = 0; at < 10; at += 1) {
      await bench.clock.advance(10);
      bench.ticker.review();
    }
    expect(bench.ticks).toEqual([0, 100]);
  });

  it("reports how late each tick is", async () => {
    const bench = newTicker();
    bench.clock.stall(300);
    await bench.clock.advance(0);
    expect(bench.late).toEqual([0, 50]);
  });

  it("does not tick after it is stopped", async () => {
    const bench = newTicker();
    bench.ticker.stop();
    bench.ticker.review();
    await bench.clock.advance(1_000);
    expect(bench.ticks).toEqual([0]);
  });
});
