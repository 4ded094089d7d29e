import type { Clock } from "../../../base/ports/clock.ts";
import { textOf } from "../../../base/text.ts";
import type { EngineClient } from "../../../client/api/engine-client.ts";
import type { KeySelection } from "../../../client/api/key-selection.ts";
import type { KeyRange, RangeOptions } from "../../../client/api/kv/range.ts";
import type { TxnStep } from "../../../client/api/kv/txn-steps.ts";
import { numberOf } from "../numbers.ts";
import { type Cache, type Entry, entriesOf } from "./cache.ts";

// Reads that bypass the cache. Each first waits for the writes that its client has submitted.

export interface Store {
  readonly client: EngineClient;
  readonly clock: Clock;
  readonly cache: Cache;
  /** Resolves when there is a client, and the operations submitted so far have ended. */
  settled(): Promise<void>;
}

const linearizable = { consistency: "linearizable" } as const;
const pageKeys = 5_000;

/** Reads keys at one revision. */
export async function readTexts(store: Store, keys: string[]): Promise<(string | undefined)[]> {
  await store.settled();
  const values = await store.client.getMulti(keys, linearizable);
  return values.map((value) => value && textOf(value));
}

export async function readJson<T>(store: Store, key: string): Promise<T | undefined> {
  const [text] = await readTexts(store, [key]);
  return parsed<T>(text);
}

export function parsed<T>(text: string | undefined): T | undefined {
  return text === undefined ? undefined : (JSON.parse(text) as T);
}

/** Reads a range in pages, up to `limit` keys. */
export async function readEntries(
  store: Store,
  keys: KeySelection,
  { limit = Number.POSITIVE_INFINITY, ...options }: RangeOptions = {},
): Promise<Entry[]> {
  await store.settled();
  const entries: Entry[] = [];
  const paging = { ...options, ...linearizable, limit: Math.min(limit, pageKeys) };
  for await (const page of store.client.pages(keys, paging)) {
    entries.push(...entriesOf(page));
    if (entries.length >= limit) return entries.slice(0, limit);
  }
  return entries;
}

/** Reads the keys from index `start` to index `end` of a range. See {@link slice}. */
export async function readSlice(
  store: Store,
  keys: KeySelection,
  { asc, ...indexes }: { start: number; end: number; asc: boolean },
): Promise<Entry[]> {
  const [start, end] = [numberOf(indexes.start), numberOf(indexes.end)];
  const isFromFront = start >= 0 && end >= 0;
  const order = asc ? "ascending" : "descending";
  const entries = await readEntries(store, keys, { order, ...(isFromFront && { limit: end + 1 }) });
  return slice(entries, start, end);
}

/** Slices as Redis does: `end` is included, and negative indexes count from the back. */
export function slice<T>(items: readonly T[], start: number, end: number): T[] {
  return items.slice(start, Number(end) === -1 ? undefined : Number(end) + 1);
}

/** Counts the keys of several ranges at one revision. */
export async function readCounts(store: Store, ranges: KeySelection[]): Promise<number[]> {
  await store.settled();
  const { client } = store;
  const options = { ...linearizable, countOnly: true };
  const read = await Promise.all(ranges.map((keys) => client.range(keys, options)));
  if (read.every(({ revision }) => revision === read[0]?.revision)) {
    return read.map(({ count }) => count);
  }
  const steps = ranges.map((keys): TxnStep => ({ kind: "range", keys, countOnly: true }));
  const { results } = await client
    .txn()
    .then(...steps)
    .commit();
  return results.map((result) => (result as KeyRange).count);
}
