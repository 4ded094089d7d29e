import { describe, expect, it } from "vitest";
import { prefixRange } from "../prefix-range.js";
import { nextRecord } from "../records/record.js";
import { chunkBytes, chunkEvents } from "./event-chunk.js";
import { History } from "./history.js";

const record = (revision: number) => nextRecord(undefined, new ArrayBuffer(10), 0, 10, revision, 0);

/** Builds a history from revision 1 in which odd revisions create a key and even ones delete it. */
function historyOf(revisions: number, keyAt: (revision: number) => string): History {
  const history = new History();
  for (let revision = 1; revision <= revisions; revision++) {
    const key = keyAt(revision);
    if (revision % 2 === 1) history.add(revision, key, record(revision), undefined);
    else history.add(revision, key, undefined, record(revision - 1));
  }
  return history;
}

function tombstones(history: History): number[] {
  const keys = Array.from({ length: count / 2 }, (_, at) => pairKey(2 * at + 1));
  return [...keys, "k"].flatMap((key) => history.tombstone(key) ?? []);
}

function revisionsIn(events: Pick<History, "visit">, from: number, to: number): number[] {
  const revisions: number[] = [];
  events.visit(from, to, ({ revision }) => revisions.push(revision) > 0);
  return revisions;
}

const count = 2 * chunkEvents + 10;
const pairKey = (revision: number) => String(Math.ceil(revision / 2)).padStart(6, "0");

describe("History", () => {
  it("lists the keys of a range that are still deleted, across chunks and in both orders", () => {
    const history = historyOf(count + 1, (revision) => pairKey(revision > count ? 3 : revision));
    const all = Array.from({ length: count / 2 }, (_, at) => [pairKey(2 * at + 2), 2 * at + 2]);
    // The first key is outside the range, and the second was created again.
    const range = { from: pairKey(3), to: "z" };
    expect([...history.tombstones(range, false)]).toEqual(all.slice(2));
    expect([...history.tombstones(range, true)]).toEqual(all.slice(2).reverse());
  });

  it("moves the compaction boundary immediately and frees memory in bounded steps", () => {
    const history = historyOf(count, pairKey);
    history.compact(2 * chunkEvents + 1);
    expect(history.size.events).toBe(10);
    expect(tombstones(history)).toHaveLength(count / 2);
    history.sweep(100);
    expect(tombstones(history)).toHaveLength(count / 2 - 50);
    for (let i = 0; i < 50; i++) history.sweep(100);
    // Only the tombstones in fully compacted chunks are swept.
    expect(tombstones(history)).toHaveLength(5);
    expect(history.find(count, pairKey(count))?.previous?.modRevision).toBe(count - 1);
  });

  it("retains little more than the readable history, even with large values", () => {
    const history = new History();
    const large = nextRecord(undefined, new ArrayBuffer(0), 0, 300_000, 1, 0);
    let held = 0;
    for (let revision = 2; revision < 1_000; revision++) {
      history.add(revision, "k", large, large);
      history.compact(revision);
      history.sweep(10);
      held = Math.max(held, history.heldBytes);
    }
    expect(held).toBeLessThan(chunkBytes + 2 * 300_000);
    // The latest revision is always kept.
    expect(history.find(999, "k")?.record?.to).toBe(300_000);
    expect(history.size).toEqual({ events: 1, bytes: 300_129 });
  });

  it("returns the whole latest revision even if it spans chunks", () => {
    const history = new History();
    const large = nextRecord(undefined, new ArrayBuffer(0), 0, 300_000, 1, 0);
    const keys = Array.from({ length: 3_000 }, (_, at) => String(at));
    for (const [at, key] of keys.entries()) {
      history.add(1, key, record(1), at % 100 === 0 ? large : undefined);
    }
    const first = history.latest();
    expect([first.revision, first.length]).toEqual([1, keys.length]);
    expect(keys.map((_, at) => first.key(at))).toEqual(keys);
    expect([...first].map(({ key }) => key)).toEqual(keys);
    history.add(2, "a", record(2), undefined);
    expect([history.latest().length, history.latest().key(0)]).toEqual([1, "a"]);
    for (const key of keys.slice(0, 20)) history.add(3, key, undefined, record(1));
    expect(Array.from(history.latest(), ({ key }) => key)).toEqual(keys.slice(0, 20));
    expect(history.find(1, "2999")?.revision).toBe(1);
    expect(history.find(1, "none")).toBeUndefined();
  });

  it("does not free a chunk that straddles the compaction boundary", () => {
    const history = historyOf(count, pairKey);
    history.compact(chunkEvents);
    for (let i = 0; i < 50; i++) history.sweep(100);
    expect(tombstones(history)).toHaveLength(count / 2);
    expect(revisionsIn(history, chunkEvents, chunkEvents + 3)).toEqual([
      chunkEvents,
      chunkEvents + 1,
      chunkEvents + 2,
    ]);
  });

  it("keeps the tombstone of a key that was recreated and deleted again", () => {
    const history = historyOf(count, () => "k");
    history.compact(chunkEvents + 1);
    for (let i = 0; i < 50; i++) history.sweep(100);
    expect(tombstones(history)).toEqual([count]);
  });

  it.each([false, true])(
    "lists the keys deleted since a revision (descending: %s)",
    (descending) => {
      // Keys recur within and across chunks, in no particular order.
      const keyAt = (revision: number) => String((Math.ceil(revision / 2) ** 2 * 31) % 1_999);
      const last = 5 * chunkEvents + 10;
      const history = historyOf(last, keyAt);
      const range = { from: "12", to: "7" };
      const expectKeysSince = (revision: number, ...more: string[]) => {
        const all = Array.from({ length: last - revision }, (_, at) => keyAt(revision + 1 + at));
        const keys = [...new Set([...all, ...more])]
          .filter((key) => key >= "12" && key < "7")
          .sort();
        const found = [...history.deletedSince(revision, range, descending)];
        expect(found).toEqual(descending ? keys.reverse() : keys);
      };
      for (const chunks of [0, 2, 4, 5]) expectKeysSince(chunks * chunkEvents);
      history.add(last + 1, "5 later", undefined, record(1));
      expectKeysSince(5 * chunkEvents, "5 later");
      expect([...history.deletedSince(0, prefixRange("none"), descending)]).toEqual([]);
    },
  );

  it("isolates a snapshot view from later compactions and writes", () => {
    const history = historyOf(count, pairKey);
    const view = history.view();
    history.compact(count);
    for (let i = 0; i < 50; i++) history.sweep(100);
    history.add(count + 1, "later", record(count + 1), undefined);
    expect([view.oldestRevision, view.oldestEventRevision]).toEqual([0, 1]);
    expect(revisionsIn(view, 1, count + 1)).toHaveLength(count);
  });

  it.each([
    { name: "events", kept: { events: 100, bytes: 1e9 }, boundary: count - 99 },
    { name: "bytes", kept: { events: 1e9, bytes: 1490 }, boundary: count - 9 },
    {
      name: "events across several chunks",
      kept: { events: 1500, bytes: 1e9 },
      boundary: count - 1499,
    },
    {
      name: "zero, which keeps the latest revision",
      kept: { events: 0, bytes: 0 },
      boundary: count,
    },
    { name: "everything", kept: { events: count, bytes: 1e9 }, boundary: undefined },
  ])("finds the compaction boundary that satisfies a limit on $name", ({ kept, boundary }) => {
    // Each pair of events takes 2 × (128 + 6) bytes, plus 10 for the deleted value.
    expect(historyOf(count, pairKey).boundaryFor(kept)).toBe(boundary);
  });
});
