import { describe, expect, it } from "vitest";
import type { WatchBatch, WatchEvent } from "../../client/index.ts";
import type { JournalEntry } from "../checkers/equal-stores.ts";
import { pairOf, type TwinEvent, type TwinRecord } from "../twin/twin-record.ts";
import { toBytes } from "../workload/call.ts";
import { rangeFault, txnFault } from "./check-answers.ts";
import { expiryFault } from "./check-expiry.ts";
import { firstUndelivered, type WatchTruth, watchFault } from "./check-watches.ts";
import type { SeenExpiringKey, SeenRange, SeenTxn, SeenWatch } from "./observations.ts";
import { Past } from "./past.ts";

function recordOf(value: string, revision: number, version = 1): TwinRecord {
  return {
    value,
    createRevision: revision - version + 1,
    modRevision: revision,
    version,
    lease: 0,
  };
}

const first = recordOf("one", 1);
const second = recordOf("two", 2, 2);
const other = recordOf("three", 3);
const events: readonly TwinEvent[] = [
  { revision: 1, key: "p/1", record: first, previous: undefined },
  { revision: 2, key: "p/1", record: second, previous: first },
  { revision: 3, key: "p/2", record: other, previous: undefined },
  { revision: 3, key: "p/1", record: undefined, previous: second },
];
const truth: WatchTruth = { events, revision: 3, oldestRevision: 0 };

function put(key: string, record: TwinRecord, previous?: TwinRecord): WatchEvent {
  return {
    kind: "put",
    revision: record.modRevision,
    record: pairOf(key, record, false),
    previous: previous && pairOf(key, previous, false),
  };
}

const putOne = put("p/1", first);
const putTwo = put("p/1", second, first);
const putThree = put("p/2", other);
const deleted: WatchEvent = {
  kind: "delete",
  revision: 3,
  key: toBytes("p/1"),
  previous: pairOf("p/1", second, false),
};
const batches: readonly WatchBatch[] = [
  { revision: 1, events: [putOne] },
  { revision: 2, events: [putTwo] },
  { revision: 3, events: [putThree, deleted] },
];

function watchOf(change: Partial<SeenWatch> = {}): SeenWatch {
  return {
    name: "w",
    place: 0,
    from: "p/",
    to: "p0",
    only: undefined,
    previous: true,
    startRevision: 1,
    batches: [...batches],
    revision: 3,
    compactedAt: undefined,
    isOpen: true,
    ...change,
  };
}

describe("watchFault", () => {
  it("accepts correct events, from the start or from a later revision", () => {
    expect(watchFault(watchOf(), truth)).toBeUndefined();
    expect(
      watchFault(watchOf({ startRevision: 3, batches: [batches[2]!] }), truth),
    ).toBeUndefined();
    expect(watchFault(watchOf({ batches: [], revision: 0 }), truth)).toBeUndefined();
    const puts = [batches[0]!, batches[1]!, { revision: 3, events: [putThree] }];
    expect(watchFault(watchOf({ only: "put", batches: puts }), truth)).toBeUndefined();
  });

  it.each<{ name: string; change: Partial<SeenWatch>; fault: string }>([
    { name: "a missing event", change: { batches: [batches[0]!, batches[2]!] }, fault: "W" },
    {
      name: "a duplicate event",
      change: { batches: [batches[0]!, batches[0]!, batches[1]!, batches[2]!] },
      fault: "W1-W3",
    },
    {
      name: "events out of order",
      change: { batches: [batches[1]!, batches[0]!, batches[2]!] },
      fault: "W",
    },
    {
      name: "revisions that go backward",
      change: {
        batches: [
          { revision: 2, events: [putOne, putTwo] },
          { ...batches[0]!, revision: 1 },
        ],
      },
      fault: "W1",
    },
    {
      name: "a revision split across batches",
      change: {
        batches: [batches[0]!, batches[1]!, { revision: 3, events: [putThree] }],
      },
      fault: "W4",
    },
    {
      name: "an empty batch",
      change: { batches: [{ revision: 1, events: [] }] },
      fault: "W4",
    },
    {
      name: "a batch with events newer than its revision",
      change: { batches: [{ revision: 1, events: [putOne, putTwo] }, batches[2]!] },
      fault: "W6",
    },
    {
      name: "progress beyond the delivered events",
      change: { batches: [batches[0]!], revision: 2 },
      fault: "W6",
    },
    { name: "a watch that is ahead of the store", change: { revision: 4 }, fault: "W6" },
    {
      name: "a wrong value",
      change: { batches: [{ revision: 1, events: [put("p/1", { ...first, value: "x" })] }] },
      fault: "W1-W3",
    },
    {
      name: "a missing previous value",
      change: {
        batches: [batches[0]!, { revision: 2, events: [put("p/1", second)] }, batches[2]!],
      },
      fault: "W1-W3",
    },
    {
      name: "a delete delivered as a put",
      change: {
        batches: [batches[0]!, batches[1]!, { revision: 3, events: [putThree, put("p/1", other)] }],
      },
      fault: "W1-W3",
    },
    {
      name: "an event that the filter should exclude",
      change: { only: "delete", batches: [batches[0]!] },
      fault: "W1-W3",
    },
    {
      name: "a false compaction error",
      change: { batches: [batches[0]!], revision: 1, compactedAt: 1 },
      fault: "W9",
    },
  ])("detects $name", ({ change, fault }) => {
    expect(watchFault(watchOf(change), truth)).toContain(fault);
  });

  it("accepts a watch that ends because its next revision is compacted", () => {
    const ended = watchOf({ batches: [batches[0]!], revision: 1, compactedAt: 1 });
    expect(watchFault(ended, { ...truth, oldestRevision: 3 })).toBeUndefined();
  });
});

describe("firstUndelivered", () => {
  it("returns the first undelivered event", () => {
    expect(firstUndelivered(watchOf(), truth)).toBeUndefined();
    expect(firstUndelivered(watchOf({ batches: [batches[0]!] }), truth)).toBe(events[1]);
    expect(
      firstUndelivered(watchOf({ batches: [], startRevision: undefined }), truth),
    ).toBeUndefined();
  });
});

const entry: JournalEntry = {
  index: 7,
  atMs: 50,
  attempt: "a",
  bytes: new Uint8Array(0),
  outcome: { succeeded: true, existed: false, revision: 3, refusal: undefined, detail: "" },
  events: [],
};

const times = { callMs: 40, endMs: 60, knownRevision: 3 };
const failed = {
  ...times,
  status: "fail",
  code: "RATE_LIMITED",
  oldestRevision: undefined,
} as const;

function txnOf(succeeded: boolean, revision: number, change: Partial<typeof times> = {}): SeenTxn {
  const value = { kind: "txn", succeeded, revision, results: [] } as const;
  return { attempt: "a", ended: { status: "ok", value, ...times, ...change } };
}

describe("txnFault", () => {
  it("accepts outcomes that match the history, and refusals that had no effect", () => {
    expect(txnFault(txnOf(true, 3), entry)).toBeUndefined();
    expect(txnFault({ attempt: "a", ended: failed }, undefined)).toBeUndefined();
    const refusedThen = { ...entry, outcome: { ...entry.outcome, refusal: failed.code } };
    expect(txnFault({ attempt: "a", ended: failed }, refusedThen)).toBeUndefined();
    const unknown = { ...failed, status: "unknown" } as const;
    expect(txnFault({ attempt: "a", ended: unknown }, entry)).toBeUndefined();
  });

  it.each([
    {
      name: "a refused transaction that was applied",
      seen: { attempt: "a", ended: failed },
      at: entry,
      fault: "C3",
    },
    {
      name: "an acknowledged transaction that was lost",
      seen: txnOf(true, 3),
      at: undefined,
      fault: "C2",
    },
    { name: "a wrong outcome", seen: txnOf(false, 3), at: entry, fault: "C1" },
    { name: "a wrong revision", seen: txnOf(true, 2), at: entry, fault: "C1" },
    {
      name: "a transaction applied after its response",
      seen: txnOf(true, 3, { endMs: 49 }),
      at: entry,
      fault: "C1",
    },
    {
      name: "a transaction applied before its call",
      seen: txnOf(true, 3, { callMs: 51 }),
      at: entry,
      fault: "C1",
    },
  ])("detects $name", ({ seen, at, fault }) => {
    expect(txnFault(seen, at)).toContain(fault);
  });
});

const past = new Past(events);

function rangeOf(
  revision: number,
  records: readonly (readonly [string, TwinRecord])[],
  change: Partial<Omit<SeenRange, "ended">> & { knownRevision?: number; count?: number } = {},
): SeenRange {
  const entries = records.map(([key, record]) => pairOf(key, record, false));
  const { knownRevision = 0, count = entries.length, ...rest } = change;
  const value = { entries, count, more: false, revision };
  const ended = { ...times, knownRevision, status: "ok", value } as const;
  return { revision: undefined, consistency: "linearizable", ...rest, ended };
}

describe("rangeFault", () => {
  it("accepts a range result that matches the state at its revision", () => {
    expect(rangeFault(rangeOf(3, [["p/2", other]], { knownRevision: 3 }), past, 0)).toBeUndefined();
    expect(rangeFault(rangeOf(3, [["p/1", second]], { revision: 2 }), past, 0)).toBeUndefined();
    const old = rangeOf(2, [["p/1", second]], { consistency: "eventual", knownRevision: 3 });
    expect(rangeFault(old, past, 0)).toBeUndefined();
  });

  it.each([
    {
      name: "a stale linearizable read",
      seen: rangeOf(2, [["p/1", second]], { knownRevision: 3 }),
    },
    { name: "a missing key", seen: rangeOf(3, []) },
    {
      name: "a deleted key that is still returned",
      seen: rangeOf(3, [
        ["p/1", second],
        ["p/2", other],
      ]),
    },
    { name: "data from the wrong revision", seen: rangeOf(3, [["p/2", other]], { revision: 2 }) },
    { name: "a wrong count", seen: rangeOf(3, [["p/2", other]], { count: 2 }) },
  ])("detects $name", ({ seen }) => {
    expect(rangeFault(seen, past, 0)).toContain("C1");
  });

  it("accepts COMPACTED only below the oldest revision", () => {
    const ended = { ...failed, code: "COMPACTED", oldestRevision: 2 };
    const seen = { revision: 1, consistency: "linearizable", ended } as const;
    expect(rangeFault(seen, past, 2)).toBeUndefined();
    expect(rangeFault(seen, past, 1)).toContain("W9");
    expect(rangeFault({ ...seen, revision: 2 }, past, 2)).toContain("W9");
    expect(rangeFault({ ...seen, revision: undefined }, past, 2)).toContain("W9");
  });
});

describe("expiryFault", () => {
  const life: SeenExpiringKey = {
    attempt: "a",
    ttlMs: 1_050,
    callMs: 0,
    heldMs: 1_100,
    isRevoked: false,
  };
  const endAt = (atMs: number): Map<string, JournalEntry> => new Map([["a", { ...entry, atMs }]]);

  it("accepts a timely expiry, a revocation, or no expiry yet", () => {
    expect(expiryFault(life, endAt(1_100))).toBeUndefined();
    expect(expiryFault(life, new Map())).toBeUndefined();
    expect(expiryFault({ ...life, isRevoked: true }, endAt(1))).toBeUndefined();
  });

  it("detects an early expiry, and the expiry of a held lease", () => {
    expect(expiryFault(life, endAt(999))).toContain("T1");
    expect(expiryFault(life, endAt(1_099))).toContain("lock-fencing");
  });
});
