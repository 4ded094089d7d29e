import { describe, expect, it } from "vitest";
import { runClosedLoop } from "./closed-loop.ts";
import { Latencies } from "./latencies.ts";
import { runOpenLoop } from "./open-loop.ts";
import { Schedule } from "./schedule.ts";

const keys = [new Uint8Array(8)];

describe("Schedule", () => {
  it("schedules operations at a fixed rate, regardless of when it is polled", () => {
    const schedule = new Schedule(1000, 200, 100);
    expect(schedule.count).toBe(20);
    expect([1000, 1004, 1005, 1012, 5000].map((ms) => schedule.due(ms))).toEqual([1, 1, 2, 3, 20]);
    expect([0, 1, 19].map((n) => schedule.intendedMs(n))).toEqual([1000, 1005, 1095]);
  });
});

describe("an open-loop load generator", () => {
  it("measures latency from an operation's scheduled start", async () => {
    // The first operation blocks for 100 ms, during which 50 others become due.
    let calls = 0;
    const operate = async () => {
      calls += 1;
      if (calls > 1) return;
      const untilMs = performance.now() + 100;
      while (performance.now() < untilMs);
    };
    const loop = { perSecond: 500, durationMs: 120, wait: "turn" } as const;
    const figures = await runOpenLoop(operate, keys, new Latencies(), loop);
    expect(calls).toBe(60);
    expect(figures.p50Ms).toBeGreaterThan(30);
    expect(figures.maxMs).toBeGreaterThan(99);
  });

  it("records the time waited so far for operations that never started", async () => {
    // No operation finishes in time: 2,000 are in flight and the rest wait.
    let calls = 0;
    let end: () => void = () => undefined;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    const operate = () => {
      calls += 1;
      if (calls === 2000) setTimeout(end, 300);
      return ended;
    };
    const loop = { perSecond: 100_000, durationMs: 100, wait: "turn" } as const;
    const figures = await runOpenLoop(operate, keys, new Latencies(), loop);
    expect(figures.operations).toBeGreaterThanOrEqual(2000);
    expect(figures.operations).toBeLessThan(10_000);
    expect(figures.p50Ms).toBeGreaterThan(20);
  });

  it("rejects if an operation fails", async () => {
    const operate = async () => {
      throw new Error("refused");
    };
    const loop = { perSecond: 100, durationMs: 60_000, wait: "timer" } as const;
    await expect(runOpenLoop(operate, keys, new Latencies(), loop)).rejects.toThrow("refused");
  });
});

describe("a closed-loop load generator", () => {
  it.each([true, false])("rejects if an operation fails (in memory: %s)", async (inMemory) => {
    let calls = 0;
    const operate = async () => {
      calls += 1;
      if (calls === 50) throw new Error("the fiftieth call fails");
    };
    const loop = { callers: 7, durationMs: 60_000, inMemory, mustFind: false };
    await expect(runClosedLoop(operate, keys, new Latencies(), loop)).rejects.toThrow("fiftieth");
  });

  it.each([true, false])(
    "rejects if a required key is missing (in memory: %s)",
    async (inMemory) => {
      const loop = { callers: 7, durationMs: 60_000, inMemory, mustFind: true };
      const read = async () => undefined;
      await expect(runClosedLoop(read, keys, new Latencies(), loop)).rejects.toThrow("is missing");
    },
  );

  it("lets timers run during in-memory reads", async () => {
    let ticks = 0;
    const timer = setInterval(() => {
      ticks += 1;
    }, 1);
    const loop = { callers: 100, durationMs: 100, inMemory: true, mustFind: false };
    try {
      await runClosedLoop(async () => undefined, keys, new Latencies(), loop);
    } finally {
      clearInterval(timer);
    }
    expect(ticks).toBeGreaterThan(0);
  });
});
