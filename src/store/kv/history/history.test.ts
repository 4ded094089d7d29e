import { describe, expect, it } from "vitest";
import { KvStore } from "../kv-store.ts";
import { prefixRange } from "../prefix-range.ts";
import type { History } from "./history.ts";
import { BLOCK_EVENTS } from "./presence-changes.ts";

const value = new Uint8Array(10);

/** Builds a store from revision 1 in which odd revisions create a key and even ones delete it. */
function storeOf(revisions: number, keyAt: (revision: number) => string): KvStore {
  const store = new KvStore();
  for (let revision = 1; revision <= revisions; revision++) {
    if (revision % 2 === 1) store.set(keyAt(revision), value, 0, 10);
    else store.remove(keyAt(revision));
    store.commit();
  }
  return store;
}

function revisionsIn(events: Pick<History, "visit">, from: number, to: number): number[] {
  const revisions: number[] = [];
  events.visit(from, to, ({ revision }) => revisions.push(revision) > 0);
  return revisions;
}

const count = 2 * BLOCK_EVENTS + 10;
const pairKey = (revision: number) => String(Math.ceil(revision / 2)).padStart(6, "0");

describe("History", () => {
  it("moves the compaction boundary immediately and drops events in bounded steps", () => {
    const { history } = storeOf(count, pairKey);
    history.compact(count - 9);
    expect(history.size.events).toBe(10);
    expect(history.sweep(100)).toBe(true);
    expect(revisionsIn(history, 1, count + 1).length).toBeGreaterThan(count - 300);
    while (history.sweep(100));
    expect(revisionsIn(history, 1, count + 1)[0]).toBe(count - 9);
    expect(history.heldBytes).toBe(history.size.bytes);
    expect(history.find(count, pairKey(count))?.previous?.modRevision).toBe(count - 1);
  });

  it("returns the whole latest revision even if it spans pages", () => {
    const store = new KvStore();
    const { history } = store;
    const keys = Array.from({ length: 3_000 }, (_, at) => String(at));
    for (const key of keys) store.set(key, value, 0, 10);
    store.commit();
    const first = history.latest();
    expect([first.revision, first.length]).toEqual([1, keys.length]);
    expect(keys.map((_, at) => first.key(at))).toEqual(keys);
    store.removeKeys(keys.slice(0, 20));
    store.commit();
    expect(Array.from(history.latest(), ({ key }) => key)).toEqual(keys.slice(0, 20));
    expect([history.find(1, "2999")?.revision, history.find(1, "none")]).toEqual([1, undefined]);
    first.keep!();
    history.compact(2);
    while (history.sweep(100));
    expect([...first].map(({ key }) => key)).toEqual(keys);
  });

  it("finds the events that a running command has added since the last search", () => {
    const store = new KvStore();
    for (let at = 0; at < 60; at++) {
      store.set(`k${at}`, value, 0, 10);
      expect(store.history.find(1, `k${at}`)?.key).toBe(`k${at}`);
    }
  });

  it.each([false, true])(
    "lists each key's first delete since a revision (descending: %s)",
    (isDescending) => {
      // Keys recur within and across blocks, in no particular order.
      const keyAt = (revision: number) => String((Math.ceil(revision / 2) ** 2 * 31) % 1_999);
      const store = storeOf(5 * BLOCK_EVENTS + 10, keyAt);
      const range = { from: "12", to: "7" };
      const expectDeletesSince = (since: number) => {
        const first = new Map<string, number>();
        store.history.visit(since + 1, Number.POSITIVE_INFINITY, ({ key, record, revision }) => {
          if (!record && key >= "12" && key < "7" && !first.has(key)) first.set(key, revision);
          return true;
        });
        const expected = [...first].sort(([a], [b]) => (a < b !== isDescending ? -1 : 1));
        const found = [...store.history.firstDeletes(since, range, isDescending)];
        expect(found.map(({ key, revision }) => [key, revision])).toEqual(expected);
      };
      for (const since of [0, 2 * BLOCK_EVENTS, 4_000, 5 * BLOCK_EVENTS]) expectDeletesSince(since);
      store.set("5 later", value, 0, 1);
      store.commit();
      store.remove("5 later");
      expectDeletesSince(5 * BLOCK_EVENTS);
      expect([...store.history.firstDeletes(0, prefixRange("none"), isDescending)]).toEqual([]);
    },
  );

  it("isolates a snapshot view from later compactions and writes", () => {
    const store = storeOf(count, pairKey);
    const view = store.history.view();
    store.history.compact(count);
    while (store.history.sweep(100));
    store.set("later", value, 0, 1);
    expect([view.oldestRevision, view.oldestEventRevision]).toEqual([0, 1]);
    expect(revisionsIn(view, 1, count + 2)).toHaveLength(count);
  });

  it.each([
    { name: "events", kept: { events: 100, bytes: 1e9 }, boundary: count - 99 },
    { name: "bytes", kept: { events: 1e9, bytes: 1490 }, boundary: count - 9 },
    {
      name: "events across several pages",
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
    expect(storeOf(count, pairKey).history.boundaryFor(kept)).toBe(boundary);
  });
});
