import type { KeySelection } from "../../client/api/key-selection.ts";
import { txnParts } from "../../client/api/kv/txn-steps.ts";
import { LIVE } from "../../jobs/core/presence.ts";
import { sessionOf } from "../../jobs/core/queue-session.ts";
import { removeSpan } from "../remove-all.ts";
import { unsupported } from "./errors.ts";
import { emit } from "./events.ts";
import { NO_PRIORITY } from "./jobs/job-record.ts";
import { isUpcoming, purge } from "./jobs/remove.ts";
import { StoredJob } from "./jobs/stored-job.ts";
import { INDEXES, type Index, type QueueKeys, sortKey } from "./queue-keys.ts";
import type { Meta } from "./queue-meta.ts";
import type { Batcher } from "./store/batcher.ts";
import { type Entry, endOf } from "./store/cache.ts";
import { isTooLarge } from "./store/commit.ts";
import type { Draft } from "./store/draft.ts";
import { readCounts, readEntries, readJson } from "./store/reads.ts";

// Operations on any number of jobs. Each job changes atomically, but they do not change together.

const jobsPerStep = 250;

/** Returns the keys of the jobs in one of BullMQ's states. */
export function keysOfState(queue: QueueKeys, state: string): KeySelection {
  const { ready } = queue.index;
  if (state === "wait" || state === "waiting") return { prefix: ready + NO_PRIORITY };
  if (state === "prioritized") return { start: endOf(ready + NO_PRIORITY), end: endOf(ready) };
  if (state === "repeat") return { prefix: queue.schedulers };
  // Since BullMQ 6, jobs stay where they are when their queue is paused. This prefix has no keys.
  if (state === "paused") return { prefix: `${queue.root}paused/` };
  if (state !== "ready" && Object.hasOwn(queue.index, state)) {
    return { prefix: queue.index[state as Index] };
  }
  throw unsupported(`the job state ${state}`);
}

/** Returns the keys of an index that is sorted by time, up to and including `timestamp`. */
export function keysUpTo(prefix: string, timestamp: number): KeySelection {
  return { start: prefix, end: prefix + sortKey(Math.floor(timestamp) + 1, "timestamp") };
}

/**
 * Calls `change` for each listed job that has not moved since. Resolves to the ids for which it did
 * not return `false`.
 */
export async function changeEach(
  store: Batcher,
  queue: QueueKeys,
  entries: readonly Entry[],
  change: (job: StoredJob) => unknown,
): Promise<string[]> {
  const changed = await inSteps(store, queue, entries, (draft, { key, text }) => {
    const job = new StoredJob(draft, queue, text);
    return job.isAt(key) && change(job) !== false;
  });
  return entries.filter((_, at) => changed[at]).map(({ text }) => text);
}

/** Runs an operation for each item, a few hundred at a time. None of them may add a job. */
export async function inSteps<Item, Result>(
  store: Batcher,
  queue: QueueKeys,
  items: readonly Item[],
  operation: (draft: Draft, item: Item) => Result,
): Promise<Result[]> {
  const results: Result[] = [];
  for (let from = 0; from < items.length; from += jobsPerStep) {
    const step = items.slice(from, from + jobsPerStep);
    const calls = step.map((item) => store.move(queue, (draft) => operation(draft, item)));
    results.push(...(await Promise.all(calls)));
  }
  return results;
}

export async function drain(store: Batcher, queue: QueueKeys, withDelayed: boolean): Promise<void> {
  // The order is that of Redis. It decides the order of the parents that are released.
  for (const state of ["wait", ...(withDelayed ? ["delayed"] : []), "prioritized"]) {
    const entries = await readEntries(store, keysOfState(queue, state));
    if (state === "wait") entries.reverse();
    await changeEach(store, queue, entries, (job) => !isUpcoming(job) && purge(job));
  }
}

/** Removes those of the first `limit` jobs in `state` that were last touched by `timestamp`. */
export async function clean(
  store: Batcher,
  queue: QueueKeys,
  { state, timestamp, limit }: { state: string; timestamp: number; limit: number },
): Promise<string[]> {
  const isFinished = state === "completed" || state === "failed";
  const keys = isFinished ? keysUpTo(queue.index[state], timestamp) : keysOfState(queue, state);
  const entries = await readEntries(store, keys, limit > 0 ? { limit } : {});
  if (state === "wait" || state === "active") entries.reverse();
  const ids = await changeEach(store, queue, entries, (job) => {
    const { processedOn, timestamp: addedOn } = job.record;
    const touchedOn = state === "prioritized" ? addedOn : (processedOn ?? addedOn);
    const isSpared = touchedOn > timestamp || job.lockToken !== undefined || isUpcoming(job);
    return (isFinished || !isSpared) && purge(job);
  });
  await store.move(queue, (draft) => emit(draft, queue, { event: "cleaned", count: ids.length }));
  return ids;
}

/** Removes up to `count` jobs, or else all that is left of the queue. Returns whether it is gone. */
export async function obliterate(
  store: Batcher,
  queue: QueueKeys,
  { force, count }: { force: boolean; count: number },
): Promise<boolean> {
  const meta = await readJson<Meta>(store, queue.meta);
  if (meta?.paused === undefined) throw new Error("Cannot obliterate non-paused queue");
  const indexes = INDEXES.map((index) => ({ prefix: queue.index[index] }));
  const counts = await readCounts(store, indexes);
  const at = counts.findIndex((jobs) => jobs > 0);
  if (INDEXES[at] === "active" && !force)
    throw new Error("Cannot obliterate queue with active jobs");
  const keys = indexes[at];
  if (keys !== undefined) {
    // Jobs are removed one by one, because parents in other queues may be waiting for them.
    const entries = await readEntries(store, keys, { limit: Math.max(1, count) });
    await changeEach(store, queue, entries, purge);
    // An index key that outlasts this belongs to no job, and must not keep the caller looping.
    const [first] = await readEntries(store, keys, { limit: 1 });
    if (first === undefined || first.key !== entries[0]?.key) return false;
  }
  // Running workers and listeners stay registered.
  const live = queue.root + LIVE;
  const spans = [
    { start: queue.root, end: queue.clients },
    { start: endOf(queue.clients), end: live },
    queue.wake,
    { start: endOf(live), end: endOf(queue.root) },
  ];
  const parts = txnParts(
    [],
    spans.map((span) => ({ kind: "delete", keys: span })),
  );
  const removeRest = () =>
    sessionOf(store.client).use((session) => session.txn().of(parts).commit());
  try {
    await removeRest();
  } catch (error) {
    if (!isTooLarge(error)) throw error;
    // `meta` goes last, because only a paused queue lets an interrupted call be repeated.
    await removeSpan(store.client, { start: endOf(queue.clients), end: live });
    await removeSpan(store.client, { start: `${queue.meta}\0`, end: endOf(queue.root) });
    await removeRest();
  }
  return true;
}
