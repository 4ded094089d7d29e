import { describe, expect, it } from "vitest";
import { memoryLimits } from "./memory-limits.ts";

const MIB = 2 ** 20;

describe("memoryLimits", () => {
  // Each `limit` is the heap_size_limit that this version of Node.js reports.
  it.each([
    { node: 20, limit: 4_144, old: 4_096 },
    { node: 24, limit: 4_288, old: 4_096 },
    { node: 24, machine: 512, limit: 259, old: 256 },
    { node: 22, machine: 768, limit: 396, old: 384 },
    { node: 24, machine: 768, limit: 432, old: 384 },
    { node: 24, machine: 3_072, limit: 1_728, old: 1_536 },
    { node: 26, limit: 4_192, old: 4_096 },
    { node: 26, machine: 128, limit: 262, old: 256 },
    { node: 26, machine: 512, limit: 268, old: 256 },
    { node: 26, machine: 1_024, limit: 536, old: 512 },
    { node: 24, flags: "--max-old-space-size=128", limit: 320, old: 128 },
    { node: 24, flags: '"--max_old_space_size=64" --max-old-space-size=128', limit: 320, old: 128 },
    { node: 24, flags: "--max-old-space-size-percentage 2", limit: 672, old: 480 },
    { node: 20, flags: "--max-semi-space-size=100", limit: 4_480, old: 4_096 },
    { node: 20, flags: "--max-heap-size=300 --max-old-space-size=128", limit: 320, old: 128 },
    { node: 24, flags: "--max-heap-size=200", limit: 200, old: 180 },
    { node: 24, worker: [100, 20], limit: 124, old: 100 },
    // The program has changed NODE_OPTIONS, or started a worker without its flags.
    { node: 24, flags: "--max-old-space-size=8192", limit: 320, old: 128 },
    { node: 24, worker: [4_096, 192], limit: 320, old: 128 },
  ])(
    "computes the size of V8's old generation for %j",
    ({ node, machine = 24_000, flags = "", ...heap }) => {
      const [maxOldGenerationSizeMb, maxYoungGenerationSizeMb] = heap.worker ?? [];
      const limits = memoryLimits({
        heapLimitBytes: heap.limit * MIB,
        machineBytes: machine * MIB,
        nodeMajor: node,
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
