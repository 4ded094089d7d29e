import type { EngineClient, TxnCondition, TxnStep } from "@d-engine/client";
import { type TxnParts, txnParts } from "@d-engine/client/internal";
import { type EngineError, isEngineError } from "@d-engine/core";
import type { JobState } from "../api/job-types.js";
import { usingReserve } from "../core/reserve.js";
import type { QueueReader } from "./draft.js";
import { type Entry, parse } from "./job-record.js";
import { QueueKeys, queuesRoot } from "./queue-keys.js";
import { queueNames } from "./queue-names.js";
import { readIndex, wholeIndex } from "./read-index.js";
import { removalOf } from "./retained-journals.js";

/** The memory that the store counts for a key, besides its name and value. */
const keyOverheadBytes = 208;
/** A finished job has three keys, and a record of at least this size. */
const finishedJob = { keys: 3, recordBytesMin: 150 };
/** Keeps the transaction within the default of `txnOperationsMax`. */
const evictedMax = 1_500;
const queuesMax = 200;
/** A full store refuses many adds, so the queues that have finished jobs are listed at most this often. */
const listEveryMs = 1_000;

/**
 * Returns the conditions and deletes that make a full store accept `steps`, by removing finished jobs
 * that take at least as much memory, and as many keys if the store has too many. Completed jobs go before failed ones, and those of the queue
 * itself before those of others. Resolves to `undefined` if there are not enough.
 */
export async function evictionFor(
  store: QueueReader,
  steps: readonly TxnStep[],
  refusal: EngineError,
): Promise<Required<TxnParts> | undefined> {
  const puts = putsOf(steps);
  const written = new Set(puts.map(({ key }) => key));
  const needed = { keys: refusal.code === "DISK_FULL" ? 0 : puts.length, bytes: 0 };
  for (const { key, value } of puts)
    needed.bytes += keyOverheadBytes + Buffer.byteLength(key) + Buffer.byteLength(value);
  const conditions: TxnCondition[] = [usingReserve(store.keys.prefix)];
  const deletes: TxnStep[] = [];
  for await (const [keys, state] of finishedIndexes(store)) {
    const bytesMin =
      finishedJob.keys * (keyOverheadBytes + keys.prefix.length) + finishedJob.recordBytesMin;
    const enough = Math.ceil(Math.max(needed.bytes / bytesMin, needed.keys / finishedJob.keys));
    const limit = Math.min(enough + 1, evictedMax + 1 - conditions.length);
    if (limit <= 0) break;
    for (const { key, value, isInTwin } of (await readIndex(store, keys, state, { limit }))
      .entries) {
      const entry = parse<Entry>(value);
      const { id, bytes } = entry;
      // The transaction replaces this job.
      if (written.has(keys.job(id))) continue;
      conditions.push({ key, exists: true });
      deletes.push({ kind: "delete", keys: key }, ...removalOf(keys, entry, isInTwin));
      needed.keys -= finishedJob.keys;
      needed.bytes -= bytesMin + bytes;
      if (needed.keys <= 0 && needed.bytes <= 0) return txnParts(conditions, deletes);
    }
  }
  return undefined;
}

function putsOf(steps: readonly TxnStep[]): Extract<TxnStep, { readonly kind: "put" }>[] {
  return steps.flatMap((step) => {
    if (step.kind === "txn") return putsOf([...(step.then ?? []), ...(step.else ?? [])]);
    return step.kind === "put" ? [step] : [];
  });
}

/** Yields the indexes to evict from, in order. */
async function* finishedIndexes(store: QueueReader): AsyncGenerator<[QueueKeys, JobState]> {
  for (const state of ["completed", "failed"] as const) {
    yield [store.keys, state];
    for (const keys of await queuesWithFinishedJobs(store))
      if (keys.prefix !== store.keys.prefix) yield [keys, state];
  }
}

const listings = new WeakMap<EngineClient, { atMs: number; queues: Promise<QueueKeys[]> }>();

function queuesWithFinishedJobs(store: QueueReader): Promise<QueueKeys[]> {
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
    const counts = (["completed", "failed"] as const).map((state) =>
      store.read(wholeIndex(keys, state), { countOnly: true }),
    );
    if ((await Promise.all(counts)).some(({ count }) => count > 0)) found.push(keys);
  }
  return found;
}
