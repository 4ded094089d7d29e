import { isEngineError } from "../../base/errors.ts";
import type { Transaction } from "../../coordination/transact/transaction.ts";
import { DeadlineExceededError } from "../api/job-errors.ts";
import { countWithin } from "../store/bulk.ts";
import { watchDeadline } from "../store/deadlines.ts";
import { type Entry, parse, type StoredJob } from "../store/job-record.ts";
import type { QueueChange } from "../store/queue-change.ts";
import type { QueueStore } from "../store/queue-store.ts";
import type { IndexEntry } from "../store/read-index.ts";
import { isUndoing } from "../store/undoing.ts";
import type { DueIndex, DueRound } from "./due-chore.ts";
import { dueIndex } from "./due-indexes.ts";
import { withinHookLimit } from "./hook-limit.ts";
import { isWorthRetrying, WRITE_RETRIES_MAX } from "./retries.ts";

/** A job that has missed its deadline while it was not active, as it was before that. */
export interface Expired {
  readonly job: StoredJob;
  readonly data: Uint8Array | undefined;
  readonly error: DeadlineExceededError;
}

export interface DeadlineHooks {
  /** The worker's `onFailed`, whose writes commit with the failure. */
  readonly onFailed: ((tx: Transaction, expired: Expired) => unknown) | undefined;
  readonly onExpired: (expired: Expired) => void;
  /** Called when a job has failed without the writes of `onFailed`. */
  readonly onDroppedHook: (id: string, error: unknown) => void;
}

/** The most data that one round reads for the hooks, and the most jobs whose `onFailed` it calls. */
const roundMax = { bytes: 2 * 1024 * 1024, hooks: 32 };
/** How often an active job is checked after its deadline, in case its worker hands it back or dies. */
const recheckMs = 1_000;

/** Fails the jobs that are not active at their deadline. A worker fails its own (rule: deadline-holder). */
export function dueDeadlines(store: QueueStore, hooks: DeadlineHooks): DueIndex {
  return dueIndex(store, "deadline", async (round) => {
    if (hooks.onFailed === undefined) {
      const expired = await round.commit("move", async (change) =>
        expire(change, round, (await round.read()).entries),
      );
      return expired?.forEach(hooks.onExpired);
    }
    const entries = (await round.read()).entries.slice(0, roundMax.hooks);
    const ends = entries.map((entry) => expireWithHook(store, round, entry, hooks));
    for (const end of await Promise.allSettled(ends))
      if (end.status === "rejected") throw end.reason;
  });
}

/** The job has a transaction of its own, so that a hook that fails concerns no other. */
async function expireWithHook(
  store: QueueStore,
  round: DueRound,
  entry: IndexEntry,
  { onFailed, onExpired, onDroppedHook }: DeadlineHooks,
): Promise<void> {
  let dropped: { readonly error: unknown } | undefined;
  for (let failures = 0; ; failures++) {
    const progress = { isInWrites: false };
    try {
      const expired = await round.commit("move", async (change, tx) => {
        const [current] = (await store.read(entry.key)).entries;
        if (current === undefined) return undefined;
        const [one] = await expire(change, round, [{ ...entry, modRevision: current.modRevision }]);
        // A job with steps to undo fails later, in an attempt.
        if (one === undefined || one.job.record.undo || dropped) return one;
        progress.isInWrites = true;
        await withinHookLimit(store, "onFailed", onFailed!(tx, one));
        await store.changesIn(tx).settled();
        progress.isInWrites = false;
        return one;
      });
      if (expired && dropped) onDroppedHook(expired.job.id, dropped.error);
      return expired && onExpired(expired);
    } catch (error) {
      const isPassing = isWorthRetrying(error, progress);
      const isAboutWrites = progress.isInWrites || (!isPassing && isRefusal(error));
      if (dropped || !isAboutWrites) throw error;
      if (!isPassing || failures >= WRITE_RETRIES_MAX) dropped = { error };
    }
  }
}

function isRefusal(error: unknown): boolean {
  return isEngineError(error) && error.outcome === "rejected" && error.code !== "CLOSED";
}

async function expire(
  change: QueueChange,
  { now }: DueRound,
  all: readonly IndexEntry[],
): Promise<Expired[]> {
  const { store, draft } = change;
  const listed = all.map(({ value }) => parse<Entry>(value));
  const ids = listed.slice(0, countWithin(listed, roundMax.bytes)).map(({ id }) => id);
  if (ids.length === 0) return [];
  const [payloads] = await Promise.all([
    store.values(ids.map((id) => store.keys.data(id))),
    ...ids.map((id) => change.load(id)),
  ]);
  const expired: Expired[] = [];
  for (const [at, id] of ids.entries()) {
    const { key, modRevision } = all[at]!;
    draft.require({ key, modRevision });
    draft.delete(key);
    const job = await change.load(id);
    if (job === undefined || job.record.finishedAt !== undefined || isUndoing(job.record)) continue;
    const { claim, record } = job;
    if (record.deadline === undefined || record.deadline > now) continue;
    if (claim !== undefined) {
      watchDeadline(change, id, record, now + recheckMs);
    } else {
      const error = new DeadlineExceededError(record.deadline);
      await change.expire(job, { name: error.name, message: error.message });
      expired.push({ job, data: payloads[at], error });
    }
  }
  return expired;
}
