import { describe, expect, it } from "vitest";
import { memoryLimits } from "./memory-limits.ts";

const MIB = 2 ** 20;

describe("memoryLimits", () => {
  // Each `limit` is the heap_size_limit that this version of Node.js reports.
  it.each([
    { limit: 4_192, old: 4_096 },
    { machine: 128, limit: 262, old: 256 },
    { machine: 512, limit: 268, old: 256 },
    { machine: 1_024, limit: 536, old: 512 },
    { flags: "--max-old-space-size=128", limit: 224, old: 128 },
    { flags: '"--max_old_space_size=64" --max-old-space-size=128', limit: 224, old: 128 },
    { flags: "--max-old-space-size-percentage 2", limit: 576, old: 480 },
    { flags: "--max-semi-space-size=100", limit: 4_480, old: 4_096 },
    { flags: "--max-heap-size=300 --max-old-space-size=128", limit: 320, old: 128 },
    { flags: "--max-heap-size=200", limit: 200, old: 180 },
    { worker: [100, 20], limit: 124, old: 100 },
    // The program has changed NODE_OPTIONS, or started a worker without its flags.
    { flags: "--max-old-space-size=8192", limit: 224, old: 128 },
    { worker: [4_096, 96], limit: 224, old: 128 },
  ])(
    "computes the size of V8's old generation for %j",
    ({ machine = 24_000, flags = "", ...heap }) => {
      const [maxOldGenerationSizeMb, maxYoungGenerationSizeMb] = heap.worker ?? [];
      const limits = memoryLimits({
        heapLimitBytes: heap.limit * MIB,
        machineBytes: machine * MIB,
        flags,
        worker: { maxOldGenerationSizeMb, maxYoungGenerationSizeMb },
      });
      expect(limits.oldBytes / MIB).toBe(heap.old);
    },
  );

  it("reads plausible limits from this process", () => {
    const { oldBytes, machineBytes } = memoryLimits();
    expect(oldBytes).toBeGreaterThan(16 * MIB);
    expect(machineBytes).toBeGreaterThan(64 * MIB);
    expect(machineBytes).toBeLessThan(2 ** 50);
  });
});
