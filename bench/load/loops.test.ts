import { describe, expect, it } from "vitest";
import { runClosedLoop } from "./closed-loop.ts";
import { Latencies } from "./latencies.ts";

const keys = [new Uint8Array(8)];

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
