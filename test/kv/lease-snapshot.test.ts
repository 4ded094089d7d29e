import { describe, expect, it } from "vitest";
import { isEngineError } from "../../src/base/errors.ts";
import type { SnapshotRecord } from "../../src/raft/ports/state-machine.ts";
import { LEASE_KEYS_MAX } from "../../src/store/kv/leases/bounds.ts";
import { LeaseRestoration } from "../../src/store/kv/leases/lease-restoration.ts";
import { leaseSnapshotRecords } from "../../src/store/kv/leases/lease-snapshot.ts";
import { LeaseSnapshotReader } from "../../src/store/kv/leases/lease-snapshot-reader.ts";
import { Forest } from "../../src/store/kv/pages/forest.ts";
import type { WriteOutcome } from "../../src/store/kv/write-outcome.ts";
import { CodecError } from "../../src/wire/codec/codec-error.ts";
import { create, fromBinary, kv, toBinary } from "../../src/wire/proto/index.ts";
import { LeaseStoreTwin } from "./lease-store.ts";

const own = 2 ** 52;

/** Builds a store with every kind of lease and session data. */
function filledStore(): LeaseStoreTwin {
  const store = new LeaseStoreTwin().at(5_000_000_000);
  store.grant(1_000, { id: 7 });
  store.grant(30_000, { id: 2 ** 40, session: true });
  store.grant(30_000, { id: 2 ** 40 + 1, session: true });
  for (const key of ["z", "\xff", "a"]) store.put(key, 7);
  store.put("plain");
  store.putWithTtl("gone", 10);
  store.removeKeys(["gone"]);
  store.commit();
  store.putWithTtl("own", 500);
  store.at(5_000_000_100).keepAlive(7);
  write(store, 3, { succeeded: true, revision: 9, existed: true });
  write(store, 4, { succeeded: false, revision: 9, existed: false });
  const detail = { kind: "lease", id: 7, ttlMs: 1_000 } as const;
  write(store, 2 ** 33, { succeeded: true, revision: 9, existed: true, detail });
  const refusal = { code: "LEASE_NOT_FOUND", message: "no lease ü" } as const;
  write(store, 6, { succeeded: false, revision: 9, existed: false, refusal });
  return store;
}

function write(store: LeaseStoreTwin, sequence: number, outcome: WriteOutcome): void {
  const mark = { id: 2 ** 40, sequence, acknowledged: 2 };
  expect(store.sessions.admit(mark).kind).toBe("execute");
  store.sessions.record(mark, outcome);
}

const recordsOf = (store: LeaseStoreTwin): SnapshotRecord[] => [
  ...leaseSnapshotRecords(store.leases.view(), store.sessions.view()),
];

function restored(records: Iterable<SnapshotRecord>, bound: ReadonlyMap<string, number>) {
  const reader = new LeaseSnapshotReader();
  const restoration = new LeaseRestoration(new Forest());
  for (const [key, lease] of bound) if (lease !== 0) restoration.bind(lease, key);
  for (const record of records) restoration.add(reader.read(record));
  reader.checkComplete();
  const { leases, sessions } = restoration.finish();
  return new LeaseStoreTwin(leases, sessions);
}

/** Yields the records, overwriting each one when the next is requested. */
function* wipedOneByOne(records: readonly SnapshotRecord[]): Generator<SnapshotRecord> {
  for (const record of records) {
    yield record;
    record.key.fill(0xee);
    record.value.fill(0xee);
  }
}

const text = ({ key, value }: SnapshotRecord): string => `${key.join()}=${value.join()}`;

describe("snapshotting leases and sessions", () => {
  it("restores them unchanged, so that they behave identically afterward", () => {
    const store = filledStore();
    const records = recordsOf(store);
    const copy = restored(records, store.bound);
    for (const [key, lease] of store.bound) copy.bound.set(key, lease);
    copy.revision = store.revision;
    expect(recordsOf(copy).map(text)).toEqual(records.map(text));
    for (const twin of [store, copy]) {
      const { leases, sessions } = twin;
      expect([leases.size, leases.grantedCount, leases.nowMs]).toEqual([4, 3, 5_000_000_100]);
      expect([leases.keysOf(7), leases.keysOf(own + 1)]).toEqual([["a", "z", "\xff"], ["own"]]);
      expect(sessions.get(2 ** 40)).toMatchObject({ acknowledged: 2, outcomes: 4 });
      expect(leases.nextDeadlineMs).toBe(5_000_000_500);
    }
    expect(copy.sessions.bytes).toBe(store.sessions.bytes);
    for (const sequence of [3, 4, 6, 2 ** 33]) {
      const mark = { id: 2 ** 40, sequence, acknowledged: 0 };
      expect(copy.sessions.admit(mark)).toEqual(store.sessions.admit(mark));
    }
    for (const twin of [store, copy]) twin.at(6_000_000_000).expireDue();
    expect(copy.removals).toEqual(store.removals.slice(-1));
    expect(copy.putWithTtl("next", 5)).toBe(store.putWithTtl("next", 5));
    expect(recordsOf(copy).map(text)).toEqual(recordsOf(store).map(text));
  });

  it("writes no records for a store that never had a lease or session", () => {
    expect(recordsOf(new LeaseStoreTwin())).toEqual([]);
    const { leases, sessions } = restored([], new Map());
    expect([leases.size, sessions.size, leases.nowMs]).toEqual([0, 0, 0]);
  });

  it("writes the messages defined in the proto files, with keys in byte order", () => {
    const records = recordsOf(filledStore());
    expect(records.map(({ key }) => key[0])).toEqual([
      0x30,
      ...Array(4).fill(0x31),
      ...Array(6).fill(0x32),
    ]);
    const hex = records.map(({ key }) => Buffer.from(key).toString("hex"));
    expect([...hex].sort()).toEqual(hex);
    const schemas = [
      kv.LeaseStateSchema,
      ...Array(4).fill(kv.LeaseRecordSchema),
      kv.SessionRecordSchema,
      ...Array(4).fill(kv.SessionOutcomeSchema),
      kv.SessionRecordSchema,
    ];
    records.forEach(({ value }, i) => {
      const message = fromBinary(schemas[i]!, value);
      expect(message.$unknown ?? []).toEqual([]);
      expect(toBinary(schemas[i]!, message)).toEqual(new Uint8Array(value));
    });
    const session = fromBinary(kv.SessionOutcomeSchema, records[8]!.value);
    expect(session).toMatchObject({ refusalCode: "LEASE_NOT_FOUND", refusalMessage: "no lease ü" });
  });

  it("retains no reference to the input buffers", () => {
    const store = filledStore();
    const copy = restored(wipedOneByOne(recordsOf(store)), store.bound);
    const expected = store.sessions.admit({ id: 2 ** 40, sequence: 2 ** 33, acknowledged: 0 });
    const actual = copy.sessions.admit({ id: 2 ** 40, sequence: 2 ** 33, acknowledged: 0 });
    expect(actual).toEqual(expected);
  });
});

const state = (nowMs: number, ownLeases = 0) => ({
  key: Uint8Array.of(0x30),
  value: toBinary(
    kv.LeaseStateSchema,
    create(kv.LeaseStateSchema, { nowMs: BigInt(nowMs), ownLeases: BigInt(ownLeases) }),
  ),
});

interface LeaseFields {
  readonly ttlMs?: number;
  readonly until?: number;
  readonly session?: boolean;
  readonly alias?: bigint;
}

const lease = (id: number, fields: LeaseFields = {}) => {
  const { ttlMs = 5, until = 5, session = false, alias = 0n } = fields;
  const stored = { ttlMs: BigInt(ttlMs), deadlineMs: BigInt(until), session, alias };
  return {
    key: key(0x31, id),
    value: toBinary(kv.LeaseRecordSchema, create(kv.LeaseRecordSchema, stored)),
  };
};

const ended = (revision: number, id: number, alias: bigint) => ({
  key: key(0x2f, revision, id),
  value: toBinary(kv.EndedLeaseSchema, create(kv.EndedLeaseSchema, { alias })),
});

const session = (id: number, acknowledged = 0) => ({
  key: key(0x32, id),
  value: toBinary(
    kv.SessionRecordSchema,
    create(kv.SessionRecordSchema, { acknowledged: BigInt(acknowledged) }),
  ),
});

const result = (id: number, sequence: number, fields: object = {}) => ({
  key: key(0x32, id, sequence),
  value: toBinary(kv.SessionOutcomeSchema, create(kv.SessionOutcomeSchema, fields)),
});

function key(namespace: number, ...numbers: readonly number[]): Uint8Array {
  const buffer = Buffer.alloc(1 + 8 * numbers.length, namespace);
  numbers.forEach((number, i) => {
    buffer.writeBigUInt64BE(BigInt(number), 1 + 8 * i);
  });
  return new Uint8Array(buffer);
}

describe("LeaseSnapshotReader", () => {
  const asSession = { session: true };
  it("accepts valid records", () => {
    const records = [state(10, 1), lease(1, asSession), lease(own), session(1, 3), result(1, 4)];
    const { leases, sessions } = restored(records, new Map([["k", own]]));
    expect([leases.size, sessions.size]).toEqual([2, 1]);
  });

  it.each([
    { name: "leases out of order", records: [lease(2), lease(1)], says: "out of order" },
    { name: "a duplicate lease", records: [lease(1), lease(1)], says: "duplicated" },
    { name: "a state record after a lease", records: [lease(1), state(9)], says: "out of order" },
    { name: "a zero time to live", records: [lease(1, { ttlMs: 0 })], says: "lease 1 (TTL 0 ms" },
    {
      name: "a lease granted in the future",
      records: [state(9), lease(1, { until: 15 })],
      says: "deadline 15",
    },
    { name: "a deadline shorter than the TTL", records: [lease(1, { ttlMs: 6 })], says: "lease 1" },
    { name: "lease 0", records: [lease(0)], says: "lease 0" },
    {
      name: "an implicit lease beyond the counter",
      records: [state(1, 1), lease(own + 1)],
      says: "1 implicit leases",
    },
    {
      name: "an implicit lease marked as a session",
      records: [state(1, 1), lease(own, asSession)],
      says: "lease 45",
    },
    {
      name: "an implicit lease without a key",
      records: [state(1, 1), lease(own)],
      says: "keys (0)",
    },
    {
      name: "a session without a lease",
      records: [lease(1), session(1)],
      says: "without its lease",
    },
    {
      name: "a duplicate alias",
      records: [lease(1, { alias: -7n }), lease(2, { alias: -7n })],
      says: "two leases with the alias -7",
    },
    {
      name: "a native ID used as an alias",
      records: [lease(1, { alias: 7n })],
      says: "lease 1 (TTL 5 ms",
    },
    {
      name: "an implicit lease with an alias",
      records: [state(1, 1), lease(own, { alias: -7n })],
      says: "lease 45",
    },
    { name: "an ended lease with an invalid alias", records: [ended(4, 1, 7n)], says: "alias 7" },
    {
      name: "a missing session",
      records: [lease(1, asSession)],
      says: "is missing the session of lease 1",
    },
    {
      name: "an acknowledged result",
      records: [lease(1, asSession), session(1, 3), result(1, 3)],
      says: "result 3 for session 1",
    },
    {
      name: "a result of another session",
      records: [lease(1, asSession), session(1), result(2, 3)],
      says: "result 3 for session 2",
    },
    {
      name: "a key of the wrong length",
      records: [{ ...lease(1), key: key(0x31, 1, 2) }],
      says: "17",
    },
    {
      name: "a key with a truncated number",
      records: [{ ...lease(1), key: Uint8Array.of(0x31, 0) }],
      says: "form",
    },
    {
      name: "a number above 2^53",
      records: [{ ...lease(1), key: Uint8Array.from([0x31, 255, 0, 0, 0, 0, 0, 0, 0]) }],
      says: "form",
    },
  ])("rejects $name as corrupt", ({ records, says }) => {
    const error = thrownBy(() => restored(records, new Map()));
    expect(isEngineError(error, "DATA_CORRUPTION")).toBe(true);
    expect(error).toMatchObject({ message: expect.stringContaining(says) });
  });

  it.each([
    { name: "a key whose lease is missing", count: 1, says: "1 keys whose lease is missing" },
    { name: "too many keys", count: LEASE_KEYS_MAX + 1, named: 1, says: "keys (1001)" },
    { name: "an implicit lease with two keys", count: 2, named: own, says: "keys (2)" },
  ])("rejects $name as corrupt", ({ count, named = 9, says }) => {
    const bound = new Map(Array.from({ length: count }, (_, i) => [`k${i}`, named]));
    const own1 = named === own ? [lease(own)] : [];
    const error = thrownBy(() => restored([state(9, 1), lease(1), ...own1], bound));
    expect(isEngineError(error, "DATA_CORRUPTION")).toBe(true);
    expect(error).toMatchObject({ message: expect.stringContaining(says) });
  });

  it.each([
    { name: "the state", record: state(1) },
    { name: "a lease", record: lease(1) },
    { name: "an ended lease", record: ended(4, 1, -7n) },
    { name: "a session", record: session(1) },
    { name: "a result", record: result(1, 1, { revision: 1n }) },
  ])("rejects an unknown or truncated field in $name", ({ record }) => {
    const before = record.key[0] === 0x32 ? [lease(1, asSession)] : [];
    if (before.length > 0 && record.key.length === 17) before.push(session(1));
    const read = (value: Uint8Array) =>
      thrownBy(() => restored([...before, { key: record.key, value }], new Map()));
    const newer = Uint8Array.of(...record.value, 0x78, 1);
    expect(isEngineError(read(newer), "VERSION_MISMATCH")).toBe(true);
    expect(read(Uint8Array.of(0x08))).toBeInstanceOf(CodecError);
  });

  it("rejects a result that this version cannot decode", () => {
    const head = [lease(1, asSession), session(1)];
    const withCode = result(1, 1, { refusalCode: "TOO_NEW" });
    const unknownCode = thrownBy(() => restored([...head, withCode], new Map()));
    expect(isEngineError(unknownCode, "VERSION_MISMATCH")).toBe(true);
    const withDetail = result(1, 1, { detail: Uint8Array.of(0x7a, 0) });
    const unknownDetail = thrownBy(() => restored([...head, withDetail], new Map()));
    expect(unknownDetail).toBeInstanceOf(CodecError);
  });
});

function thrownBy(run: () => unknown): unknown {
  try {
    run();
  } catch (error) {
    return error;
  }
  return undefined;
}
