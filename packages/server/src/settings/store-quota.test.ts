import { describe, expect, it } from "vitest";
import { memoryLimits } from "./memory-limits.js";
import { isHeapExhausted, ownQuota, quotaFor } from "./store-quota.js";

const MIB = 2 ** 20;

describe("the store's memory quota", () => {
  it.each([
    { name: "a small heap", old: 200, young: 48, machine: 24_000, gives: [102, 16_620] },
    { name: "a typical heap", old: 4_096, young: 48, machine: 24_000, gives: [3_024, 16_620] },
    { name: "a small container", old: 256, young: 3, machine: 512, gives: [144, 179] },
    { name: "a large young generation", old: 512, young: 384, machine: 1_024, gives: [336, 302] },
    {
      name: "a process smaller than the reserves",
      old: 64,
      young: 3,
      machine: 160,
      gives: [16, 20],
    },
  ])("is computed for $name", ({ old, young, machine, gives }) => {
    const room = quotaFor({
      oldBytes: old * MIB,
      youngBytes: young * MIB,
      machineBytes: machine * MIB,
    });
    const { heapBytes, totalBytes } = room;
    expect([heapBytes, totalBytes].map((bytes) => Math.floor(bytes / MIB))).toEqual(gives);
  });

  it("is storeBytesMax if that is set", () => {
    const limits = memoryLimits();
    expect(ownQuota({ storeBytesMax: 0 })).toEqual(quotaFor(limits));
    expect(ownQuota({ storeBytesMax: 5 })).toEqual({ heapBytes: 5, totalBytes: 5 });
  });

  it.each([
    { used: 35, limit: 40, spent: false },
    { used: 37, limit: 40, spent: true },
    { used: 3_600, limit: 4_096, spent: false },
    { used: 3_700, limit: 4_096, spent: true },
  ])(
    "decides whether the heap is nearly exhausted when $used of $limit MiB are in use",
    ({ used, limit, spent }) => {
      expect(isHeapExhausted(used * MIB, limit * MIB)).toBe(spent);
    },
  );
});
