// @group long
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { afterAll, describe, expect, it } from "vitest";
import { applyNext, bytes, del, put } from "../../../../test/kv/commands.ts";
import type { KvCommand } from "../../../wire/codec/kv-command.ts";
import { encodePut } from "../../../wire/codec/put-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite, withSession } from "../../../wire/codec/write-marks.ts";
import { KvStateMachine } from "../kv-state-machine.ts";
import { MemoryQuota } from "./memory-quota.ts";
import type { MemorySize } from "./store-memory.ts";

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
  ])("covers the actual use for $name", async ({ of }) => {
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
    const ratio = (part: keyof MemorySize) => used[part] / (after[part] - before[part]);
    // Pages are outside the heap, but all releases must compute the same estimate for a quota.
    expect(ratio("heapBytes")).toBeGreaterThan(0.95);
    expect(ratio("totalBytes")).toBeGreaterThan(0.95);
    expect(ratio("totalBytes")).toBeLessThan(4);
  });
});

describe("the store's actual memory use", () => {
  const slab = new Slab();
  const name = (at: number): string => String(at).padStart(6, "0");
  const apply = (machine: KvStateMachine, command: KvCommand) =>
    applyNext(machine, appendStamp(slab, encodeKvWrite(slab, command), 1));
  const fill = (machine: KvStateMachine, count: number, valueBytes: number): void => {
    const value = new Uint8Array(valueBytes);
    for (let at = 0; at < count; at++) applyNext(machine, encodePut(slab, bytes(name(at)), value));
  };
  /** Compacts, then makes the few writes during which the store frees its memory. */
  const compact = (machine: KvStateMachine, revision = machine.revision): void => {
    applyNext(machine, encodeKvWrite(slab, { kind: "compact", revision }));
    for (let at = 0; at < 1_500; at++) applyNext(machine, put("x", ""));
  };
  /** Deletes the first `count` keys, except every `kept`th one. */
  const thin = (machine: KvStateMachine, count: number, kept: number): void => {
    for (let at = 0; at < count; at++) if (at % kept !== 0) applyNext(machine, del(name(at)));
  };

  const patterns: { name: string; run(machine: KvStateMachine): void }[] = [
    {
      name: "values that arrive in large buffers",
      run(machine) {
        for (let at = 0; at < 1_000; at++) {
          const command = encodePut(slab, bytes(name(at)), new Uint8Array(at % 2 ? 100 : 3_000));
          const buffer = Buffer.alloc(16_384);
          buffer.set(command);
          applyNext(machine, buffer.subarray(0, command.length));
        }
      },
    },
    {
      name: "values that outlive their neighbors",
      run(machine) {
        fill(machine, 10_000, 1_000);
        thin(machine, 10_000, 10);
        compact(machine);
      },
    },
    {
      name: "values that outlive their neighbors only in the history",
      run(machine) {
        fill(machine, 10_000, 1_000);
        thin(machine, 10_000, 10);
        const { revision } = machine;
        for (let at = 0; at < 10_000; at += 10) applyNext(machine, del(name(at)));
        compact(machine, revision);
      },
    },
    {
      name: "values that outlive their neighbors after a restore",
      run(machine) {
        fill(machine, 10_000, 1_000);
        const [snapshot, restoration] = [machine.snapshot(), machine.restore()];
        for (let next = snapshot.next(65_536); next.length > 0; next = snapshot.next(65_536)) {
          for (const record of next) restoration.add(record);
        }
        restoration.finish(snapshot.lastApplied);
        thin(machine, 10_000, 10);
        compact(machine);
      },
    },
    {
      name: "rows that outlive their neighbors",
      run(machine) {
        fill(machine, 60_000, 0);
        thin(machine, 60_000, 200);
        compact(machine);
      },
    },
    {
      name: "transactions that delete many keys",
      run(machine) {
        for (let round = 0; round < 300; round++) {
          const puts = Array.from({ length: 128 }, (_, at) => putOf(128 * round + at, 12, 100));
          const deletes = puts.map(
            ({ key }) => ({ kind: "deleteRange", key, rangeEnd: undefined }) as const,
          );
          for (const success of [puts, deletes]) {
            apply(machine, { kind: "txn", compares: [], success, failure: [] });
          }
          applyNext(machine, encodeKvWrite(slab, { kind: "compact", revision: machine.revision }));
        }
      },
    },
    {
      name: "unacknowledged session results",
      run(machine) {
        for (let id = 1; id <= 20; id++) {
          apply(machine, { kind: "leaseGrant", id, ttlMs: 60_000, session: true });
          for (let sequence = 1; sequence <= 1_000; sequence++) {
            const mark = { id, sequence, acknowledged: 0 };
            const renewal = encodeKvWrite(slab, { kind: "leaseKeepAlive", id });
            applyNext(machine, appendStamp(slab, withSession(slab, renewal, mark), 1));
          }
        }
      },
    },
  ];

  it.each(patterns)("stays within 1.5 times the estimate for $name", async ({ run }) => {
    const room = new MemoryQuota({ heapBytes: 2 ** 40, totalBytes: 2 ** 40 });
    const before = await memory();
    const machine = new KvStateMachine({ room });
    kept.push(machine);
    run(machine);
    const usedBytes = (await memory()).totalBytes - before.totalBytes;
    expect(usedBytes).toBeLessThan(1.5 * machine.room!.used.totalBytes + fixedBytes);
  });
});

/** Partly filled slabs and history chunks, and code that is compiled during a test. */
const fixedBytes = 2 * 2 ** 20;
