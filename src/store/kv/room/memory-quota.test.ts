import { describe, expect, it } from "vitest";
import { applyNext, bytes, cas, del, put } from "../../../../test/kv/commands.ts";
import { isEngineError } from "../../../base/errors.ts";
import type { KvCommand } from "../../../wire/codec/kv-command.ts";
import { Slab } from "../../../wire/codec/slab.ts";
import { appendStamp, encodeKvWrite } from "../../../wire/codec/write-marks.ts";
import { KvStateMachine } from "../kv-state-machine.ts";
import { MemoryQuota } from "./memory-quota.ts";

const slab = new Slab();
const stamped = (command: KvCommand) => appendStamp(slab, encodeKvWrite(slab, command), 1);
const putOf = (key: string, value: string, fields: { lease?: number; ttlMs?: number } = {}) =>
  ({ kind: "put", key: bytes(key), value: bytes(value), lease: 0, ttlMs: 0, ...fields }) as const;
const txnOf = (key: string, value: string) =>
  encodeKvWrite(slab, {
    kind: "txn",
    compares: [],
    success: [],
    failure: [putOf(key, value)],
  });
const grant = (session: boolean) => stamped({ kind: "leaseGrant", id: 0, ttlMs: 5_000, session });

const KIB = 1024;

const leased = (key: string, size: number, lease = 1) =>
  encodeKvWrite(slab, putOf(key, "v".repeat(size), { lease }));
const move = (from: string, to: string, size: number, ...others: string[]) =>
  encodeKvWrite(slab, {
    kind: "txn",
    compares: [],
    success: [
      ...[from, ...others].map(
        (key) => ({ kind: "deleteRange", key: bytes(key), rangeEnd: undefined }) as const,
      ),
      putOf(to, "v".repeat(size)),
    ],
    failure: [],
  });

/** A transaction that puts values of the given sizes under a queue's prefix. */
const queueTxn = (
  queue: string,
  sizes: Record<string, number>,
  { usesReserve = false, part = "" } = {},
) =>
  encodeKvWrite(slab, {
    kind: "txn",
    compares: (usesReserve ? [bytes(`_coordination/${queue}/use-reserve${part}`)] : []).map(
      (key) => {
        const test = { target: "createRevision", result: "equal", number: 0 } as const;
        return { key, rangeEnd: undefined, ...test, value: bytes("") };
      },
    ),
    success: Object.entries(sizes).map(([key, size]) => {
      return { ...putOf(`_coordination/${queue}/${key}`, ""), value: new Uint8Array(size) };
    }),
    failure: [],
  });

/** Builds a machine with `keys` keys of 1 KiB each and the given memory quota. */
function machineOf(keys: number, totalBytes: number, heapBytes = totalBytes) {
  const room = new MemoryQuota({ heapBytes, totalBytes });
  const machine = new KvStateMachine({ room, historyEventsMax: 1 });
  for (let at = 0; at < keys; at++) applyNext(machine, put(`key${at}`, "v".repeat(KIB)));
  compact(machine);
  return { machine, room };
}

function compact(machine: KvStateMachine): void {
  const revision = machine.compactionDue();
  if (revision !== undefined) {
    applyNext(machine, encodeKvWrite(slab, { kind: "compact", revision }));
  }
}

function refusalOf(machine: KvStateMachine, command: Uint8Array): string | undefined {
  try {
    machine.validate(command);
  } catch (error) {
    expect(isEngineError(error, "DISK_FULL"), String(error)).toBe(true);
    return String(error);
  }
  return undefined;
}

describe("a store that has exhausted its memory quota", () => {
  const { machine } = machineOf(200, 200 * KIB);

  it.each([
    { name: "a new key", command: put("new", "") },
    { name: "a longer value", command: put("key1", "v".repeat(KIB + 1)) },
    { name: "a swap that may create a key", command: cas("new", undefined, "") },
    { name: "a transaction that puts a new key in either branch", command: txnOf("new", "") },
    { name: "a key with a time to live", command: stamped(putOf("new", "", { ttlMs: 9 })) },
    { name: "a large key under a lease", command: leased("new", 5 * KIB) },
    { name: "a move that adds more than it frees", command: move("key1", "new", 2 * KIB) },
    { name: "a move that frees one key twice", command: move("key1", "new", 2 * KIB, "key1") },
    { name: "a new job", command: queueTxn("jobs/a", { "data/1": 2, "job/1": 9 }) },
    { name: "a new BullMQ job", command: queueTxn("bullmq/a", { "data/1": 2, "job/1": 9 }) },
    { name: "a job's large result", command: queueTxn("jobs/a", { "job/1": 17 * KIB }) },
    {
      name: "a new job that asks for the job reserve",
      command: queueTxn("jobs/a", { "data/1": 2 }, { usesReserve: true }),
    },
    { name: "a move from a missing key", command: move("missing", "new", 0) },
  ])("rejects $name with DISK_FULL and says how to free space", ({ command }) => {
    expect(refusalOf(machine, command)).toMatch(/delete keys, or give .* store_bytes_max/);
  });

  it.each([
    { name: "a delete", command: del("key1") },
    { name: "an overwrite of the same size", command: put("key1", "w".repeat(KIB)) },
    { name: "a transaction that does not grow the store", command: txnOf("key1", "") },
    { name: "a lease", command: grant(false) },
    { name: "a session", command: grant(true) },
    { name: "a lock", command: leased("_coordination/lock/a/queue/1", 10) },
    { name: "a move that frees as much as it adds", command: move("key1", "new1", KIB) },
    { name: "a failed job's record", command: queueTxn("jobs/a", { "job/1": 9 * KIB }) },
    { name: "a claim of a job named data", command: queueTxn("jobs/a", { "job/data/1": 9 }) },
    { name: "a compaction", command: encodeKvWrite(slab, { kind: "compact", revision: 9 }) },
    { name: "a keep-alive", command: stamped({ kind: "leaseKeepAlive", id: 1 }) },
    { name: "a revoke", command: encodeKvWrite(slab, { kind: "leaseRevoke", id: 1 }) },
    { name: "an expiry", command: stamped({ kind: "expire", leases: [] }) },
  ])("accepts $name", ({ command }) => {
    expect(refusalOf(machine, command)).toBeUndefined();
  });

  it("admits a step up to the part of the job reserve that it asks for", () => {
    const { machine } = machineOf(200, 200 * KIB);
    const step = (at: number, part: string) =>
      queueTxn("jobs/a", { [`data/${at}`]: 512 * KIB }, { usesReserve: true, part });
    let count = 0;
    const counts = ["/3", "/25", "/100"].map((part) => {
      while (count < 99 && !refusalOf(machine, step(count, part)))
        applyNext(machine, step(count++, part));
      return count;
    });
    expect(counts).toEqual([2, 16, 16]);
  });

  it("bounds the reserve, and keeps half of it for locks", () => {
    const { machine } = machineOf(200, 200 * KIB);
    applyNext(machine, stamped({ kind: "leaseGrant", id: 7, ttlMs: 5_000, session: false }));
    const fill = (prefix: string): number => {
      let keys = 0;
      for (; keys < 1_000 && !refusalOf(machine, leased(prefix + keys, 4_000, 7)); keys++) {
        applyNext(machine, leased(prefix + keys, 4_000, 7));
      }
      return keys * 4_000;
    };
    for (const prefix of ["presence/", "_coordination/lock/"]) {
      expect(fill(prefix) / (512 * KIB)).toBeCloseTo(0.95, 1);
    }
    expect(refusalOf(machine, del("key1"))).toBeUndefined();
  });

  it("lets a worker start after a large write has overshot the reserve, but bounds leases", () => {
    const { machine } = machineOf(200, 200 * KIB);
    const errors = Array.from({ length: 400 }, (_, at) => [`job/${at}`, 3 * KIB]);
    const batch = queueTxn("jobs/a", Object.fromEntries(errors));
    expect(refusalOf(machine, batch)).toBeUndefined();
    applyNext(machine, batch);
    let leases = 0;
    for (; leases < 10_000 && !refusalOf(machine, grant(true)); leases++) {
      applyNext(machine, grant(true));
    }
    expect(leases).toBe(4_096);
    expect(refusalOf(machine, leased("_coordination/jobs/a/live/worker/1", 0))).toBeUndefined();
  });

  it("keeps half of the reserve from the progress of jobs, for locks and workers", () => {
    const { machine } = machineOf(200, 200 * KIB);
    const record = (at: number) => queueTxn("jobs/a", { [`job/${at}`]: 4_000 });
    let keys = 0;
    for (; keys < 1_000 && !refusalOf(machine, record(keys)); keys++) {
      applyNext(machine, record(keys));
    }
    expect((keys * 4_000) / (512 * KIB)).toBeCloseTo(0.95, 1);
    for (const key of ["lock/a/queue/1", "jobs/a/live/worker/1"]) {
      expect(refusalOf(machine, leased(`_coordination/${key}`, 10))).toBeUndefined();
    }
  });

  it("has a bounded job reserve, which leaves room for locks", () => {
    const { machine } = machineOf(200, 200 * KIB);
    const record = (at: number) =>
      queueTxn("bullmq/a", { [`job/${at}`]: 256 * KIB }, { usesReserve: true });
    let keys = 0;
    for (; keys < 1_000 && !refusalOf(machine, record(keys)); keys++) {
      applyNext(machine, record(keys));
    }
    expect(keys).toBe(32 * 4);
    expect(refusalOf(machine, leased("_coordination/lock/a/queue/1", 10))).toBeUndefined();
    expect(refusalOf(machine, queueTxn("jobs/a", { "job/1": 9 }))).toBeDefined();
  });

  it("stops the jobs of schedulers long before it stops workers", () => {
    const { machine } = machineOf(200, 200 * KIB);
    const next = (at: number) =>
      queueTxn("bullmq/a", { [`data/repeat%3As%3A${at}`]: 256 * KIB }, { usesReserve: true });
    let jobs = 0;
    for (; jobs < 1_000 && !refusalOf(machine, next(jobs)); jobs++) applyNext(machine, next(jobs));
    expect(jobs).toBe(8);
    expect(machine.jobReserve).toEqual({ writes: 8, used: expect.closeTo(1 / 16, 3) });
    const ending = queueTxn("bullmq/a", { "job/1": 9 }, { usesReserve: true });
    expect(refusalOf(machine, ending)).toBeUndefined();
  });

  it("names the prefixes that hold the most data", () => {
    const { machine } = machineOf(200, 200 * KIB);
    const keys = { _a: 1, "user:1": 300, "_coordination/bullmq/q/meta": 1, "tiny/1": 0 };
    const queue = { "_coordination/bullmq/q/data/1": 400, "_coordination/bullmq/q/ready/1": 100 };
    for (const [key, kib] of Object.entries({ ...keys, ...queue }))
      applyNext(machine, put(key, "v".repeat(kib * KIB)));
    expect(refusalOf(machine, put("new", ""))).toMatch(
      /about "_coordination\/bullmq\/q\/" \(502 KiB\), "user:" \(301 KiB\), "k" \(242 KiB\); .*removeOnComplete/,
    );
  });

  it("still applies a command that a member with a larger quota admitted", () => {
    const full = machineOf(20, 1).machine;
    const ample = machineOf(20, 2 ** 40).machine;
    for (const one of [full, ample]) applyNext(one, put("new", "v"));
    expect(full.stateHash()).toBe(ample.stateHash());
  });
});

describe("MemoryQuota", () => {
  it('reports "scarce" at 80% and "full" at 100%, and accepts writes again below 95%', () => {
    const { machine, room } = machineOf(400, 2 ** 40);
    const used = machine.room!.used.totalBytes;
    const levelAt = (share: number) => {
      room.shareWith([{ heapBytes: 2 ** 40, totalBytes: Math.round(used / share) }]);
      return room.reading.level;
    };
    expect([0.79, 0.81, 0.99, 1.01, 0.96, 0.94, 0.76, 0.74].map(levelAt)).toEqual([
      ...["ample", "scarce", "scarce", "full", "full", "scarce", "scarce", "ample"],
    ]);
  });

  it("accepts new keys again once enough keys are deleted", () => {
    const { machine } = machineOf(400, 400 * KIB);
    expect(refusalOf(machine, put("new", "v"))).toBeDefined();
    for (let at = 0; at < 200; at++) applyNext(machine, del(`key${at}`));
    compact(machine);
    expect(refusalOf(machine, put("new", "v"))).toBeUndefined();
    expect(machine.room).toMatchObject({ level: "ample", refused: 1 });
  });

  it("enforces the heap limit as well as the total limit", () => {
    const { machine } = machineOf(100, 2 ** 40, 100);
    expect(refusalOf(machine, put("new", ""))).toContain("--max-old-space-size");
  });

  it("measures the same usage for a restored store as for the original", () => {
    const { machine } = machineOf(300, 2 ** 40);
    const restored = new KvStateMachine({
      room: new MemoryQuota({ heapBytes: 1, totalBytes: 2 ** 40 }),
    });
    const restoration = restored.restore();
    const snapshot = machine.snapshot();
    for (let next = snapshot.next(KIB); next.length > 0; next = snapshot.next(KIB)) {
      for (const record of next) restoration.add(record);
    }
    restoration.finish(machine.lastApplied);
    expect(restored.room!.used).toEqual(machine.room!.used);
  });
});

it("accepts writes again after one delete has emptied a full store", () => {
  const { machine } = machineOf(100, 100 * KIB);
  expect(refusalOf(machine, put("new", "v"))).toBeDefined();
  const everything = { kind: "deleteRange", key: bytes("key"), rangeEnd: bytes("kez") } as const;
  applyNext(machine, encodeKvWrite(slab, everything));
  compact(machine);
  expect(machine.room?.level).toBe("ample");
  expect(refusalOf(machine, put("new", "v"))).toBeUndefined();
});
