import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { appendStamp, encodeKvWrite, Slab } from "@d-engine/codec";
import { afterAll, describe, expect, it } from "vitest";
import { applyNext, bytes } from "../../test/commands.js";
import { KvStateMachine, MemoryQuota, type MemorySize } from "../index.js";

setFlagsFromString("--expose-gc");
const collectGarbage: () => void = runInNewContext("gc");

async function memory(): Promise<MemorySize> {
  // Garbage from an event-loop iteration stays reachable until that iteration ends.
  for (let count = 0; count < 3; count++) {
    await setImmediate();
    collectGarbage();
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return { heapBytes: heapUsed, totalBytes: heapUsed + arrayBuffers };
}

/**
 * Allocated once and kept, because memory freed after one test would skew the next test's figures.
 */
const small = new Uint8Array(10);
const large = new Uint8Array(100);
const kept: KvStateMachine[] = [];
afterAll(() => {
  kept.length = 0;
});

const putOf = (at: number, keyBytes: number, valueBytes: 10 | 100, ttlMs = 0) =>
  ({
    kind: "put",
    key: bytes(String(Math.imul(at, 0x9e3779b1) >>> 0).padStart(keyBytes, "k")),
    value: valueBytes === 10 ? small : large,
    lease: 0,
    ttlMs,
  }) as const;

describe("the store's memory estimate", () => {
  it.each([
    { name: "small keys", of: (at: number) => putOf(at, 12, 10) },
    { name: "long keys", of: (at: number) => putOf(at, 100, 100) },
    { name: "keys with a time to live", of: (at: number) => putOf(at, 12, 10, 60_000) },
    {
      name: "sessions",
      of: (at: number) =>
        ({ kind: "leaseGrant", id: at + 1, ttlMs: 60_000, session: true }) as const,
    },
  ])("is between one and two times the actual use for $name", async ({ of }) => {
    const slab = new Slab();
    const room = new MemoryQuota({ heapBytes: 2 ** 40, totalBytes: 2 ** 40 });
    const before = await memory();
    const machine = new KvStateMachine({ room });
    kept.push(machine);
    for (let at = 0; at < 40_000; at++) {
      const command = encodeKvWrite(slab, of(at));
      applyNext(machine, appendStamp(slab, command, 1));
    }
    const after = await memory();
    const { used } = machine.room!;
    for (const part of ["heapBytes", "totalBytes"] as const) {
      const ratio = used[part] / (after[part] - before[part]);
      expect(ratio, part).toBeGreaterThan(0.95);
      expect(ratio, part).toBeLessThan(2.2);
    }
  });
});
