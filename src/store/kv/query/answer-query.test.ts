import { describe, expect, it } from "vitest";
import { workDone, workSince } from "../../../base/work.ts";
import { keyToString, stringToKey } from "../../../wire/codec/key-string.ts";
import type { KvQueryResult, SelectiveRangeQuery } from "../../../wire/codec/kv-command.ts";
import { applyDeleteRange } from "../handlers/delete-range.ts";
import { BLOCK_EVENTS } from "../history/presence-changes.ts";
import { KvStore } from "../kv-store.ts";
import { answerQuery } from "./answer-query.ts";

const value = new Uint8Array(1);
const keyOf = (at: number) => `p/${String(at).padStart(6, "0")}`;
const span = { key: stringToKey("p/"), rangeEnd: stringToKey("p0") };

const all: SelectiveRangeQuery = {
  kind: "range",
  ...span,
  limit: 0,
  revision: 0,
  keysOnly: false,
  countOnly: false,
  descending: false,
};

/** Builds a store in which each key has its own revision, created in shuffled order. */
function storeOf(keys: number): KvStore {
  const store = new KvStore();
  for (let at = 0; at < keys; at++) put(store, keyOf((at * 7_919) % keys));
  return store;
}

function put(store: KvStore, key: string): void {
  store.set(key, value, 0, 1);
  store.commit();
}

function ask(store: KvStore, query: Partial<SelectiveRangeQuery>) {
  const result = answerQuery(store, { ...all, ...query }, 1e9, 0);
  return { ...rangeOf(result), keys: rangeOf(result).entries.map(({ key }) => keyToString(key)) };
}

function rangeOf(result: KvQueryResult) {
  if (result.kind !== "range") throw new Error(`expected a range result, got ${result.kind}`);
  return result;
}

/** Counts the keys and events that `run` examines. */
function stepsOf(run: () => void): number {
  const before = workDone();
  run();
  return workSince(before).reduce((sum, [, steps]) => sum + steps, 0);
}

describe("a range query", () => {
  const few = storeOf(1_000);
  const many = storeOf(100_000);

  it.each([
    { name: "ten keys", query: { limit: 10 }, steps: 10 },
    { name: "the last ten keys", query: { limit: 10, descending: true }, steps: 10 },
    { name: "a count", query: { countOnly: true }, steps: 0 },
  ])("does the same work for 1,000 and 100,000 keys: $name", ({ query, steps }) => {
    for (const store of [few, many]) expect(stepsOf(() => ask(store, query))).toBe(steps);
  });

  it("finds the predecessor in a lock queue with the same work for any queue length", () => {
    for (const store of [few, many]) {
      const mine = store.revision - 500;
      const query = {
        limit: 1,
        keysOnly: true,
        descending: true,
        selection: { sortTarget: "createRevision", maxCreateRevision: mine - 1 },
      } as const;
      const { entries, count, more, selected } = ask(store, query);
      expect(entries.map(({ createRevision }) => createRevision)).toEqual([mine - 1]);
      expect([count, more, selected]).toEqual([store.records.size, true, true]);
      expect(stepsOf(() => ask(store, query))).toBeLessThan(5);
    }
  });

  it("returns every key from a revision that wrote several keys when sorting by revision", () => {
    const store = storeOf(100);
    for (const key of ["p/z", "p/x", "p/y"]) store.set(key, value, 0, 1);
    store.commit();
    for (const sortTarget of ["createRevision", "modRevision"] as const) {
      const newest = (limit: number) =>
        ask(store, { limit, descending: true, selection: { sortTarget } }).keys;
      expect([newest(1), newest(2)]).toEqual([["p/z"], ["p/z", "p/y"]]);
      expect(newest(4)).toEqual(["p/z", "p/y", "p/x", keyOf((99 * 7_919) % 100)]);
    }
  });

  it("does only one page's worth of work per page, even if the keys have since been deleted", () => {
    for (const keys of [1_000, 50_000]) {
      const store = storeOf(keys);
      const { revision } = ask(store, { limit: 10 });
      applyDeleteRange(store, { kind: "deleteRange", ...span });
      put(store, "p/later");
      const rest = { key: stringToKey(`${keyOf(9)}\0`), limit: 10, revision };
      const next = ask(store, rest);
      expect(next.keys).toEqual(Array.from({ length: 10 }, (_, at) => keyOf(at + 10)));
      expect([next.count, next.more]).toEqual([keys - 10, true]);
      const third = { ...rest, key: stringToKey(`${keyOf(19)}\0`) };
      let count = 0;
      const steps = stepsOf(() => {
        ({ count } = ask(store, third));
      });
      expect(count).toBe(keys - 20);
      // Each block of the later history also takes one search.
      expect(steps).toBeLessThanOrEqual(12 + Math.ceil(keys / BLOCK_EVENTS) + 1);
    }
  });
});

describe("a range at a past revision", () => {
  it("finds events in large revisions regardless of key order", () => {
    const store = new KvStore();
    const keys = Array.from({ length: 100 }, (_, at) => keyOf((at * 37) % 100));
    for (const key of keys) store.set(key, value, 0, 1);
    store.commit();
    store.removeKeys(keys);
    store.commit();
    for (const key of keys.slice(50)) put(store, key);
    expect(ask(store, { revision: 1 }).keys).toEqual([...keys].sort());
    expect(ask(store, { revision: 2 }).keys).toEqual([]);
    const made = ask(store, { revision: 1 }).entries.map(({ createRevision }) => createRevision);
    expect(new Set(made)).toEqual(new Set([1]));
  });
});
