import { type EngineError, isEngineError } from "../../base/errors.ts";
import { textOf } from "../../base/text.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import {
  type TxnCondition,
  type TxnParts,
  type TxnStep,
  txnParts,
} from "../../client/api/kv/txn-steps.ts";
import { usingReserve } from "../core/reserve.ts";
import type { QueueReader } from "./draft.ts";
import { type Entry, type JobRecord, parse } from "./job-record.ts";
import { QueueKeys, queuesRoot, spanOf } from "./queue-keys.ts";
import { queueNames } from "./queue-names.ts";
import { type IndexEntry, readIndex, wholeIndex } from "./read-index.ts";
import { removalOf } from "./retained-journals.ts";

/** The memory that the store counts for a key, besides its name and value. */
const keyOverheadBytes = 208;
/** The store credits a transaction with at most this many keys of a range that it deletes. */
const journalKeysMax = 1_000;
/** The most jobs that are measured at once. */
const measuredMax = 32;
/** Keeps the transaction within the default of `txnOperationsMax`. */
const evictedMax = 1_500;
const queuesMax = 200;
/** A full store refuses many adds, so the queues that have completed jobs are listed at most this often. */
const listEveryMs = 1_000;

interface Size {
  keys: number;
  bytes: number;
}

/**
 * Returns the conditions and deletes that make a full store accept `steps`, by removing completed jobs
 * that take at least as much space, and as many keys if the store has too many. Resolves to `undefined`
 * if there are not enough. A failed job may still be retried, so it stays (rule: evict-only-completed).
 */
export async function evictionFor(
  store: QueueReader,
  steps: readonly TxnStep[],
  refusal: EngineError,
): Promise<Required<TxnParts> | undefined> {
  const puts = putsOf(steps);
  const needed = { keys: refusal.code === "DISK_FULL" ? 0 : puts.length, bytes: 0 };
  for (const { key, value } of puts) needed.bytes += bytesOf(key, value);
  const { parts, isEnough } = await planEviction(
    store,
    needed,
    new Set(puts.map(({ key }) => key)),
  );
  return isEnough ? parts : undefined;
}

/** Removes completed jobs of about this size, or all that there are. Resolves to whether there were any. */
export async function evict(store: QueueReader, bytes: number): Promise<boolean> {
  const { parts } = await planEviction(store, { keys: 0, bytes }, new Set());
  if (parts.then.length === 0) return false;
  try {
    await store.client.txn().of(parts).commit();
    return true;
  } catch (error) {
    // The store may be configured for smaller transactions.
    if (isEngineError(error, "INVALID_REQUEST") && bytes > 1) return await evict(store, bytes >> 3);
    if (isEngineError(error, "PERMISSION_DENIED")) return false;
    throw error;
  }
}

/** Picks the oldest completed jobs, first of the queue itself. It spares those whose records are `written`. */
async function planEviction(store: QueueReader, wanted: Size, written: ReadonlySet<unknown>) {
  const needed = { ...wanted };
  const conditions: TxnCondition[] = [usingReserve(store.keys.prefix)];
  const deletes: TxnStep[] = [];
  for await (const [keys, page] of completedJobs(store)) {
    const sizes = await Promise.all(page.map((indexed) => measure(store, keys, indexed, needed)));
    for (const [at, { key, value, isInTwin }] of page.entries()) {
      const entry = parse<Entry>(value);
      if (written.has(keys.job(entry.id))) continue;
      conditions.push({ key, exists: true });
      deletes.push({ kind: "delete", keys: key }, ...removalOf(keys, entry, isInTwin));
      needed.keys -= sizes[at]!.keys;
      needed.bytes -= sizes[at]!.bytes;
      const isEnough = needed.keys <= 0 && needed.bytes <= 0;
      if (isEnough || conditions.length > evictedMax)
        return { parts: txnParts(conditions, deletes), isEnough };
    }
  }
  return { parts: txnParts(conditions, deletes), isEnough: false };
}

/**
 * Adds up the keys of a job, until they are `enough`. Its steps, signals, messages and children's results
 * have many writers, so no stored total could be trusted.
 */
async function measure(
  store: QueueReader,
  keys: QueueKeys,
  indexed: IndexEntry,
  enough: Size,
): Promise<Size> {
  const { id } = parse<Entry>(indexed.value);
  const size = { keys: 0, bytes: 0 };
  const count = (key: string | Uint8Array, value: string | Uint8Array): void => {
    size.keys += 1;
    size.bytes += bytesOf(key, value);
  };
  const [record, progress] = await store.values([keys.job(id), keys.progress(id)]);
  count(indexed.key, indexed.value);
  if (record === undefined) return size;
  count(keys.job(id), record);
  count(keys.data(id), "");
  size.bytes += parse<JobRecord>(record).bytes;
  if (progress !== undefined) count(keys.progress(id), progress);
  let span = indexed.isInTwin ? spanOf(keys.steps(id)) : undefined;
  while (
    span &&
    size.keys < journalKeysMax &&
    (size.keys < enough.keys || size.bytes < enough.bytes)
  ) {
    const limit = Math.min(size.keys, journalKeysMax - size.keys);
    const { entries, more } = await store.read(span, { limit });
    for (const { key, value } of entries) count(key, value);
    span = more ? { start: `${textOf(entries.at(-1)!.key)}\u0000`, end: span.end } : undefined;
  }
  return size;
}

function bytesOf(key: string | Uint8Array, value: string | Uint8Array): number {
  return keyOverheadBytes + Buffer.byteLength(key) + Buffer.byteLength(value);
}

function putsOf(steps: readonly TxnStep[]): Extract<TxnStep, { readonly kind: "put" }>[] {
  return steps.flatMap((step) => {
    if (step.kind === "txn") return putsOf([...(step.then ?? []), ...(step.else ?? [])]);
    return step.kind === "put" ? [step] : [];
  });
}

/** Yields the jobs to evict, in order. The pages start small, because one job is often enough. */
async function* completedJobs(
  store: QueueReader,
): AsyncGenerator<[QueueKeys, readonly IndexEntry[]]> {
  for await (const keys of queuesToEvictFrom(store)) {
    let { start } = keys.index("completed");
    for (let limit = 1; ; limit = Math.min(2 * limit, measuredMax)) {
      const { entries, count } = await readIndex(store, keys, "completed", { start, limit });
      yield [keys, entries];
      if (entries.length === count) break;
      start = `${entries.at(-1)!.position}\u0000`;
    }
  }
}

async function* queuesToEvictFrom(store: QueueReader): AsyncGenerator<QueueKeys> {
  yield store.keys;
  for (const keys of await queuesWithCompletedJobs(store))
    if (keys.prefix !== store.keys.prefix) yield keys;
}

const listings = new WeakMap<EngineClient, { atMs: number; queues: Promise<QueueKeys[]> }>();

function queuesWithCompletedJobs(store: QueueReader): Promise<QueueKeys[]> {
  const atMs = store.clock.nowMs();
  const known = listings.get(store.client);
  if (known !== undefined && atMs - known.atMs < listEveryMs) return known.queues;
  const queues = listQueues(store).catch((error: unknown) => {
    if (isEngineError(error, "PERMISSION_DENIED")) return [];
    throw error;
  });
  listings.set(store.client, { atMs, queues });
  return queues;
}

async function listQueues(store: QueueReader): Promise<QueueKeys[]> {
  const found: QueueKeys[] = [];
  for (const name of await queueNames(store.client, queuesRoot, queuesMax)) {
    const keys = new QueueKeys(name);
    const { count } = await store.read(wholeIndex(keys, "completed"), { countOnly: true });
    if (count > 0) found.push(keys);
  }
  return found;
}
