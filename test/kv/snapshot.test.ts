import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import { LOG_ORIGIN, type LogIndex, type NodeId } from "../../src/base/ids.ts";
import { InvariantViolation } from "../../src/base/invariant.ts";
import type { SnapshotRecord } from "../../src/raft/ports/state-machine.ts";
import { KvStateMachine } from "../../src/store/kv/kv-state-machine.ts";
import { KV_NAMESPACE } from "../../src/store/kv/snapshot/namespaces.ts";
import { KvBackupTransform } from "../../src/store/kv/snapshot/restore-backup.ts";
import { CodecError } from "../../src/wire/codec/codec-error.ts";
import { Slab } from "../../src/wire/codec/slab.ts";
import { SnapshotDecoder } from "../../src/wire/codec/snapshot-decoder.ts";
import { encodeSnapshotMeta } from "../../src/wire/codec/snapshot-meta.ts";
import { encodeSnapshotRecords } from "../../src/wire/codec/snapshot-records.ts";
import { appendStamp, encodeKvWrite } from "../../src/wire/codec/write-marks.ts";
import { create, fromBinary, kv, toBinary } from "../../src/wire/proto/index.ts";
import { applyNext, bytes, del, machineWith, put, text } from "./commands.ts";
import { operations, perform, recordsOf } from "./operations.ts";

/** Returns copies of a machine's snapshot records. */
function recordsIn(machine: KvStateMachine, bytesMax = 1000): SnapshotRecord[] {
  const snapshot = machine.snapshot();
  const records: SnapshotRecord[] = [];
  for (let next = snapshot.next(bytesMax); next.length > 0; next = snapshot.next(bytesMax)) {
    records.push(...next);
  }
  snapshot.release();
  return records;
}

function restoredFrom(records: readonly SnapshotRecord[], lastApplied = 9): KvStateMachine {
  const machine = new KvStateMachine();
  const restoration = machine.restore();
  for (const record of records) restoration.add(record);
  restoration.finish(lastApplied as LogIndex);
  return machine;
}

function thrownBy(call: () => unknown): unknown {
  try {
    call();
  } catch (error) {
    return error;
  }
  return undefined;
}

/** A state record as written by versions that kept no history. */
function stateRecord(revision: number): SnapshotRecord {
  const message = create(kv.StoreStateSchema, { revision: BigInt(revision) });
  return { key: Uint8Array.of(0x20), value: toBinary(kv.StoreStateSchema, message) };
}

function endRecord(keys: number): SnapshotRecord {
  const message = create(kv.StoreEndSchema, { keys: BigInt(keys) });
  return { key: Uint8Array.of(0x3f), value: toBinary(kv.StoreEndSchema, message) };
}

function keyRecord(key: string, fields: Partial<Record<string, number>> = {}): SnapshotRecord {
  const { createRevision = 1, modRevision = 1, version = 1, lease = 0 } = fields;
  const message = create(kv.StoreRecordSchema, {
    createRevision: BigInt(createRevision),
    modRevision: BigInt(modRevision),
    version: BigInt(version),
    lease: BigInt(lease),
    value: new Uint8Array(bytes("v")),
  });
  return {
    key: Uint8Array.of(0x21, ...bytes(key)),
    value: toBinary(kv.StoreRecordSchema, message),
  };
}

/** A state record at revision 3 with its full history. */
const historyState: SnapshotRecord = {
  key: Uint8Array.of(0x20),
  value: toBinary(
    kv.StoreStateSchema,
    create(kv.StoreStateSchema, { revision: 3n, oldestEventRevision: 1n }),
  ),
};

/** An event that writes the key "a", at index `place` of a revision. */
function event(revision: number, place = 0): SnapshotRecord {
  const kept = revision === 3;
  const record = {
    createRevision: 1n,
    modRevision: BigInt(revision),
    version: BigInt(revision),
    value: new Uint8Array(bytes("v")),
  };
  const fields = { key: new Uint8Array(bytes("a")), kept, ...(!kept && { record }) };
  return {
    key: Uint8Array.of(0x22, 0, 0, 0, 0, 0, 0, 0, revision, 0, 0, 0, place),
    value: toBinary(kv.StoreEventSchema, create(kv.StoreEventSchema, fields)),
  };
}

const leased = [stateRecord(5), keyRecord("a", { lease: 7 })];
const sound = [stateRecord(5), keyRecord("a"), keyRecord("b"), endRecord(2)];

describe("a store snapshot", () => {
  it("is compatible with the generated protobuf code", () => {
    const machine = machineWith(put("a", "1"), put("b", ""), put("a", "x".repeat(300)), del("b"));
    applyNext(machine, put("\xff\0", "2"));
    const records = recordsIn(machine);
    expect(records.map(({ key }) => key)).toEqual([
      Uint8Array.of(KV_NAMESPACE.state),
      Uint8Array.of(KV_NAMESPACE.record, 0x61),
      Uint8Array.of(KV_NAMESPACE.record, 0xff, 0),
      ...[1, 2, 3, 4, 5].map((revision) =>
        Uint8Array.of(KV_NAMESPACE.event, 0, 0, 0, 0, 0, 0, 0, revision, 0, 0, 0, 0),
      ),
      Uint8Array.of(KV_NAMESPACE.end),
    ]);
    const state = fromBinary(kv.StoreStateSchema, records[0]!.value);
    expect(state).toMatchObject({ revision: 5n, oldestRevision: 0n, oldestEventRevision: 1n });
    const a = fromBinary(kv.StoreRecordSchema, records[1]!.value);
    expect(a).toMatchObject({ createRevision: 1n, modRevision: 3n, version: 2n, lease: 0n });
    expect(text(a.value)).toBe("x".repeat(300));
    expect(toBinary(kv.StoreRecordSchema, a)).toEqual(records[1]!.value);
    const events = records.slice(3, 8).map(({ value }) => fromBinary(kv.StoreEventSchema, value));
    expect(events.map(({ kept }) => kept)).toEqual([false, false, true, false, true]);
    expect(events.map(({ record }) => record && text(record.value))).toEqual([
      ...["1", ""],
      ...[undefined, undefined, undefined],
    ]);
    // No event stores a previous value: each follows from the event before it.
    expect(events.map(({ previous }) => previous)).toEqual(Array(5).fill(undefined));
    expect(fromBinary(kv.StoreEndSchema, records[8]!.value).keys).toBe(2n);
  });

  it("is read as fully compacted if it comes from a version that kept no history", () => {
    const machine = restoredFrom(sound);
    expect([machine.revision, machine.oldestRevision, machine.oldestEventRevision]).toEqual([
      5, 5, 6,
    ]);
    applyNext(machine, put("a", "2"));
    const again = restoredFrom(recordsIn(machine));
    expect(again.stateHash()).toBe(machine.stateHash());
    expect(again.oldestEventRevision).toBe(6);
  });

  it("round-trips with the same hash, keys, bytes and records", async () => {
    await fc.assert(
      fc.property(fc.array(operations, { maxLength: 300, size: "max" }), fc.nat(), (all, cut) => {
        const machine = new KvStateMachine();
        const half = cut % (all.length + 1);
        for (const operation of all.slice(0, half)) perform(machine, operation);
        const frozen = machine.view();
        const snapshot = machine.snapshot();
        const restored = new KvStateMachine();
        const restoration = restored.restore();
        // Apply another operation between every two chunks.
        const rest = all.slice(half);
        for (let next = snapshot.next(100); next.length > 0; next = snapshot.next(100)) {
          const operation = rest.shift();
          if (operation !== undefined) perform(machine, operation);
          for (const record of next) restoration.add(record);
        }
        restoration.finish(snapshot.lastApplied);
        expect(restored.stateHash()).toBe(frozen.stateHash());
        expect(recordsOf(restored.view())).toEqual(recordsOf(frozen));
        expect([restored.keys, restored.lastApplied]).toEqual([frozen.keys, half]);
        const size = recordsOf(frozen).reduce((sum, r) => sum + r.key.length + r.value.length, 0);
        expect(restored.bytes).toBe(size);
      }),
      { numRuns: 60 },
    );
  });

  it("returns little more than the requested number of bytes per call, however large the store is", () => {
    const machine = new KvStateMachine();
    for (let i = 0; i < 5000; i++) applyNext(machine, put(`key-${i}`, "x".repeat(20)));
    const snapshot = machine.snapshot();
    let total = 0;
    for (let next = snapshot.next(10_000); next.length > 0; next = snapshot.next(10_000)) {
      expect(next.length).toBeLessThanOrEqual(10_000 / 64 + 1);
      total += next.length;
    }
    expect(total).toBe(10_002);
  });

  it("throws if it is read after release", () => {
    const snapshot = machineWith(put("a", "1")).snapshot();
    snapshot.release();
    // Returning no records would look like the end of the snapshot.
    expect(() => snapshot.next(1)).toThrow(InvariantViolation);
  });
});

describe("restoring a store", () => {
  it("retains only a few kilobytes for small values, however large the input buffer", () => {
    // Use a Buffer, as a file read does: its slices are views.
    const piece = Buffer.alloc(1 << 20);
    const view = (part: Uint8Array) => {
      piece.set(part);
      return piece.subarray(0, part.length);
    };
    const machine = new KvStateMachine();
    const restoration = machine.restore();
    const source = machineWith(put("a", "v"), put("b", "x".repeat(3000)), put("c", "w"));
    for (const { key, value } of recordsIn(source)) restoration.add({ key, value: view(value) });
    restoration.finish(9 as LogIndex);
    expect(machine.stateHash()).toBe(source.stateHash());
    machine.view().walk((_, record) => {
      expect(record.memory.byteLength).toBeLessThanOrEqual(16_384);
      return true;
    });
  });

  it("restores values of every size without overlap", () => {
    const machine = new KvStateMachine();
    const sizes = [0, 1, 2047, 2048, 2049, 5000, 8191, 8192, 9000, 100, 8000, 300];
    sizes.forEach((size, i) => {
      applyNext(machine, put(`k${i}`, String.fromCharCode(65 + i).repeat(size)));
    });
    expect(restoredFrom(recordsIn(machine)).stateHash()).toBe(machine.stateHash());
  });

  it.each([
    {
      name: "an unknown store namespace",
      records: [{ key: Uint8Array.of(0x2e), value: bytes("") }],
    },
    { name: "the system namespace", records: [{ key: Uint8Array.of(0x02), value: bytes("") }] },
    {
      name: "an unknown state field",
      records: [{ ...stateRecord(5), value: Uint8Array.of(32, 1) }],
    },
    {
      name: "an unknown record field",
      records: [stateRecord(5), { ...keyRecord("a"), value: Uint8Array.of(0x30, 1) }],
    },
  ])("rejects $name with VERSION_MISMATCH", ({ records }) => {
    const error = thrownBy(() => restoredFrom(records));
    expect(isEngineError(error, "VERSION_MISMATCH"), String(error)).toBe(true);
  });

  it.each([
    { name: "no records", records: [], says: "cut short" },
    {
      name: "a missing state record",
      records: [keyRecord("a")],
      says: "does not begin with the state",
    },
    { name: "a lone end marker", records: [endRecord(0)], says: "does not begin with the state" },
    {
      name: "two state records",
      records: [stateRecord(1), stateRecord(1)],
      says: "two state records",
    },
    { name: "a missing end marker", records: sound.slice(0, 3), says: "cut short" },
    {
      name: "a wrong key count",
      records: [stateRecord(5), endRecord(1)],
      says: "end marker says 1",
    },
    {
      name: "a key after the end marker",
      records: [...sound, keyRecord("c")],
      says: "after its end marker",
    },
    { name: "a duplicate key", records: [sound[0]!, sound[1]!, sound[1]!], says: "key number 2" },
    { name: "unsorted keys", records: [sound[0]!, sound[2]!, sound[1]!], says: "out of order" },
    { name: "an empty key", records: [sound[0]!, keyRecord("")], says: "empty key" },
    {
      name: "a record without a namespace",
      records: [{ ...sound[0]!, key: bytes("") }],
      says: "empty key",
    },
    {
      name: "trailing bytes in the state key",
      records: [{ ...sound[0]!, key: bytes("  ") }],
      says: "trailing bytes after",
    },
    {
      name: "undecodable bytes",
      records: [sound[0]!, { ...keyRecord("a"), value: Uint8Array.of(0x2a, 9) }],
      says: "StoreRecord.value at byte 2",
    },
    ...[
      { createRevision: 0 },
      { version: 0 },
      { version: 2 },
      { createRevision: 2 },
      { modRevision: 2 },
      { modRevision: 6, version: 2 },
    ].map((fields) => ({
      name: `impossible revisions ${JSON.stringify(fields)}`,
      records: [stateRecord(5), keyRecord("a", fields)],
      says: "for a store at revision 5",
    })),
    {
      name: "a key without its lease",
      records: [...leased, endRecord(1)],
      says: "lease is missing",
    },
    ...[
      {
        name: "a revision without events",
        events: [event(2), event(3)],
        says: "after event 0 of revision 0",
      },
      {
        name: "a duplicate event",
        events: [event(1), event(1)],
        says: "after event 0 of revision 1",
      },
      {
        name: "an extra event",
        events: [event(1), event(2), event(3), event(4)],
        says: "revision 4",
      },
      { name: "a missing last event", events: [event(1), event(2)], says: "up to 2" },
      { name: "an inconsistent event", events: [event(1), event(1, 1)], says: "follow" },
      {
        name: "a gap in the event indexes",
        events: [event(1), event(1, 2)],
        says: "event 2 of revision 1",
      },
    ].map(({ name, events, says }) => ({
      name,
      records: [
        historyState,
        keyRecord("a", { modRevision: 3, version: 3 }),
        ...events,
        endRecord(1),
      ],
      says,
    })),
  ])("rejects $name with DATA_CORRUPTION", ({ records, says }) => {
    const error = thrownBy(() => restoredFrom(records));
    expect(isEngineError(error, "DATA_CORRUPTION"), String(error)).toBe(true);
    expect(String(error)).toContain(says);
  });

  it("keeps the old state if finish fails", () => {
    const machine = machineWith(put("a", "1"));
    const before = machine.stateHash();
    const restoration = machine.restore();
    for (const record of sound.slice(0, 3)) restoration.add(record);
    expect(() => restoration.finish(9 as LogIndex)).toThrow("cut short");
    expect([machine.stateHash(), machine.lastApplied]).toEqual([before, 1]);
  });

  it("accepts no further calls after it has finished", () => {
    const machine = new KvStateMachine();
    const restoration = machine.restore();
    for (const record of sound) restoration.add(record);
    restoration.finish(9 as LogIndex);
    expect(() => restoration.add(keyRecord("z"))).toThrow(InvariantViolation);
    expect(() => restoration.finish(9 as LogIndex)).toThrow(InvariantViolation);
  });

  it("either restores or cleanly rejects any corrupted file", async () => {
    const machine = new KvStateMachine();
    for (let i = 0; i < 30; i++) applyNext(machine, put(`k${i % 20}`, `value ${i}`));
    const head = encodeSnapshotMeta({
      createdAtMs: 1,
      authorId: 1 as NodeId,
      lastIncluded: LOG_ORIGIN,
    });
    const body = encodeSnapshotRecords(recordsIn(machine));
    const file = Uint8Array.of(...head, ...body);
    const damages = fc.array(fc.tuple(fc.nat(file.length - 1), fc.nat(255)), { maxLength: 3 });
    await fc.assert(
      fc.property(damages, fc.nat(file.length), (changes, length) => {
        const copy = file.slice(0, length % 3 === 0 ? length : file.length);
        for (const [at, byte] of changes) if (at < copy.length) copy[at] = byte;
        const error = thrownBy(() => {
          const decoder = new SnapshotDecoder();
          const records = decoder.push(copy);
          decoder.end();
          restoredFrom(records).stateHash();
        });
        if (error !== undefined && !(error instanceof CodecError) && !isEngineError(error))
          throw error;
      }),
      { numRuns: 3000 },
    );
  });
});

describe("KvBackupTransform", () => {
  function transformed(
    records: readonly SnapshotRecord[],
    transform = new KvBackupTransform(),
  ): SnapshotRecord[] {
    const result = records.flatMap((record) => transform.next(record) ?? []);
    transform.end();
    return result;
  }

  it("raises the revision by 10^9 and keeps keys and values", () => {
    const machine = machineWith(put("a", "1"), put("b", "2"), put("a", "3"));
    const restored = restoredFrom(transformed(recordsIn(machine)));
    expect(restored.revision).toBe(1_000_000_003);
    expect(recordsOf(restored.view())).toEqual(recordsOf(machine.view()));
    // The old cluster can never have issued this revision as a fencing token.
    expect(applyNext(restored, put("lock", "me")).revision).toBe(1_000_000_004);
  });

  it("drops keys that have a lease, so that restoring a backup revives no lock", () => {
    const leased = keyRecord("b", { lease: 7 });
    const records = [stateRecord(5), keyRecord("a"), leased, keyRecord("c"), endRecord(3)];
    const restored = restoredFrom(transformed(records));
    expect(recordsOf(restored.view()).map(({ key }) => key)).toEqual(["a", "c"]);
  });

  it("drops all events, granted leases and sessions", () => {
    const slab = new Slab();
    const machine = machineWith(put("a", "1"), put("a", "2"), put("b", "1"));
    const grant = { kind: "leaseGrant", id: 7, ttlMs: 1000, session: true } as const;
    applyNext(machine, appendStamp(slab, encodeKvWrite(slab, grant), 5));
    const locked = { kind: "put", key: bytes("c"), value: bytes("1"), ttlMs: 0, lease: 7 } as const;
    applyNext(machine, encodeKvWrite(slab, locked));
    const restored = restoredFrom(transformed(recordsIn(machine)));
    expect(recordsOf(restored.view()).map(({ key }) => key)).toEqual(["a", "b"]);
    const revision = 1_000_000_004;
    expect([restored.revision, restored.oldestRevision]).toEqual([revision, revision]);
    expect([restored.oldestEventRevision, restored.leaseCount]).toEqual([revision + 1, 0]);
    expect(() => restored.events(revision, undefined, () => true)).toThrow("is compacted");
    restored.events(revision + 1, undefined, () =>
      expect.fail("unexpected event from the old cluster"),
    );
  });

  /** At cluster time 5,000, "ttl" has 600 ms left and "overdue" has not been removed yet. */
  function withExpiringKeys(): SnapshotRecord[] {
    const slab = new Slab();
    const putOf = (key: string) => ({ kind: "put", key: bytes(key), value: bytes("1") }) as const;
    const grant = { kind: "leaseGrant", id: 7, ttlMs: 1000, session: false } as const;
    return recordsIn(
      machineWith(
        appendStamp(slab, put("overdue", "1", 100), 4_000),
        appendStamp(slab, put("ttl", "1", 1_000), 4_600),
        encodeKvWrite(slab, { ...putOf("until"), ttlMs: 0, expiresAtMs: 99_000 }),
        appendStamp(slab, encodeKvWrite(slab, grant), 5_000),
        encodeKvWrite(slab, { ...putOf("lock"), ttlMs: 0, lease: 7 }),
      ),
    );
  }

  it("keeps keys that expire, and counts a TTL from the time of the backup", () => {
    const transform = new KvBackupTransform({ createdAtMs: 70_000 });
    const restored = restoredFrom(transformed(withExpiringKeys(), transform));
    expect(recordsOf(restored.view()).map(({ key }) => key)).toEqual(["overdue", "ttl", "until"]);
    expect([transform.droppedKeys, restored.nextDeadlineMs]).toEqual([1, undefined]);
    const slab = new Slab();
    const kept = { key: bytes("ttl"), value: bytes("2"), ttlMs: 0, keepLease: true };
    applyNext(restored, encodeKvWrite(slab, { kind: "put", ...kept }));
    // A new implicit lease must not get the id of a restored one.
    applyNext(restored, appendStamp(slab, put("new", "1", 1_000), 5_001));
    const expire = restored.expiredByWallClock(99_000)!;
    expect(expire.leases.map(({ deadlineMs }) => deadlineMs)).toEqual([70_000, 70_600, 99_000]);
    applyNext(restored, appendStamp(slab, encodeKvWrite(slab, expire), 5_002));
    expect(recordsOf(restored.view()).map(({ key }) => key)).toEqual(["new"]);
  });

  it("keeps the remaining cluster time if the backup has no date", () => {
    const restored = restoredFrom(transformed(withExpiringKeys()));
    expect([restored.lastStampMs, restored.nextWallDeadlineMs]).toEqual([5_000, 99_000]);
    const deadlines = restored.expiredAt(9_000)?.leases.map(({ deadlineMs }) => deadlineMs);
    expect(deadlines).toEqual([4_100, 5_600]);
  });

  describe("followed by the leader's raise", () => {
    const [from, to] = [1_000_000_001, 1_800_000_000_000_000];
    const raise = (fromRevision: number, toRevision: number) =>
      encodeKvWrite(new Slab(), { kind: "begin", fromRevision, toRevision });
    const restore = () => restoredFrom(transformed(recordsIn(machineWith(put("a", "1")))));

    it("skips to the new revision once, and keeps a history from there", () => {
      const machine = restore();
      expect(applyNext(machine, raise(from, to)).revision).toBe(to);
      expect(applyNext(machine, raise(from, to + 50)).revision).toBe(to);
      expect([machine.oldestRevision, machine.oldestEventRevision]).toEqual([to, to + 1]);
      expect(applyNext(machine, put("a", "2")).revision).toBe(to + 1);
      expect(restoredFrom(recordsIn(machine)).stateHash()).toBe(machine.stateHash());
    });

    it("never lowers the revision, or raises a store that has been written to", () => {
      const machine = restore();
      expect(applyNext(machine, raise(from, from - 1)).revision).toBe(from);
      applyNext(machine, put("a", "2"));
      for (const at of [from, from + 1]) {
        expect(applyNext(machine, raise(at, to)).revision).toBe(from + 1);
      }
    });

    it("refuses the command from a client", () => {
      expect(() => restore().validateClient(raise(from, to))).toThrow("only the leader may raise");
    });
  });

  it("rejects a backup that is truncated, is not a store, or has too high a revision", () => {
    expect(() => transformed(sound.slice(0, 3))).toThrow("cut short");
    expect(() => transformed(sound.slice(1))).toThrow("does not begin with the state");
    const error = thrownBy(() => transformed([stateRecord(Number.MAX_SAFE_INTEGER)]));
    expect(isEngineError(error, "DATA_CORRUPTION")).toBe(true);
  });
});
