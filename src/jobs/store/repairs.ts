import { EngineError, isEngineError } from "../../base/errors.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { runningOn } from "../../coordination/recipe-ports.ts";
import type { Transaction } from "../../coordination/transact/transaction.ts";
import type { JobState, RetryOptions } from "../api/job-types.ts";
import { HISTORY } from "../history/stored-history.ts";
import type { Bulk, Repair } from "./bulk.ts";
import { configure } from "./configure.ts";
import { reviveDeduped } from "./dedupe.ts";
import { changed } from "./job-record.ts";
import { cancelOrphans } from "./orphans.ts";
import type { QueueChange } from "./queue-change.ts";
import type { QueueStore } from "./queue-store.ts";
import { planRewind } from "./rewind.ts";
import { resumedUndoing } from "./undoing.ts";

/** Removing jobs moves others, such as their parents, so `deleteQueue` goes through the states again. */
const deletePassesMax = 10;

export const removeJob: Repair = async (change, job) => {
  await change.remove(job);
  return true;
};

export const cancelJob: Repair = async (change, job) => {
  if (job.record.finishedAt !== undefined) return false;
  await change.cancel(job);
  return true;
};

/** Without `skipsRefused`, it throws if the job can only be retried from a step. */
export function retryJob(how: {
  fromStep?: RetryOptions["fromStep"];
  skipsRefused?: true;
}): Repair {
  return async (change, job) => {
    const { state, dedupe, undo } = job.record;
    if (state !== "failed") return false;
    if (undo?.state === "failed") {
      if (how.fromStep !== undefined) throw refuseOwing(job.id);
      // It takes no new data, so it need not wait for other jobs with its `dedupe` key.
      change.reschedule(job, changed(job.record, resumedUndoing(job.record)));
      return true;
    }
    const rewind = await planRewind(change, job, how.fromStep);
    if (rewind instanceof Error) {
      if (how.skipsRefused) return false;
      throw rewind;
    }
    if (dedupe === undefined) change.revive(job, rewind.fields);
    else if (!(await reviveDeduped(change, job, rewind.fields))) return false;
    rewind.apply();
    return true;
  };
}

function refuseOwing(id: string): EngineError {
  const what = `job ${JSON.stringify(id)} has not finished undoing its steps`;
  return new EngineError("INVALID_REQUEST", `retry: ${what}; retry it without fromStep first`);
}

/** Applies `repair` to one job, in `tx` or in a transaction of its own. */
export async function changeJob(
  store: QueueStore,
  id: string,
  repair: Repair,
  tx: Transaction | undefined,
): Promise<boolean> {
  let hasChildren = false;
  const work = async (change: QueueChange): Promise<boolean> => {
    const job = await change.load(id);
    hasChildren = job?.record.brood !== undefined;
    return job !== undefined && (await repair(change, job));
  };
  if (tx !== undefined) return await store.changesIn(tx).inTurn(store, work);
  return await runningOn(store.client, async () => {
    const isChanged = await store.move(work);
    // The queue may have no worker to do this. If it fails, the change stands, and the next worker does it.
    if (isChanged && hasChildren) await cancelOrphans(store).catch(unlessLeftToWorkers);
    return isChanged;
  });
}

function unlessLeftToWorkers(error: unknown): void {
  const codes = ["WAIT_TIMEOUT", "PERMISSION_DENIED", "CLOSED", "SESSION_EXPIRED"] as const;
  if (!isPassing(error) && !codes.some((code) => isEngineError(error, code))) throw error;
}

/** Goes backward, so that the jobs behind one in its group, or with its `dedupe` key, do not move up. */
export async function removeAll(bulk: Bulk, state: JobState): Promise<void> {
  await bulk.each(state, "descending", (change, job) => {
    const { isCanceled, afterCancel } = job.claim?.entry ?? {};
    return (!isCanceled || afterCancel === "undo") && removeJob(change, job);
  });
  await bulk.cancelOrphans();
}

/** Goes backward, as `removeAll` does. */
export async function cancelAll(bulk: Bulk, state: JobState): Promise<void> {
  await bulk.each(state, "descending", (change, job) => {
    return !job.claim?.entry.isCanceled && !job.record.undo?.isCanceled && cancelJob(change, job);
  });
  await bulk.cancelOrphans();
}

export async function deleteQueue(bulk: Bulk): Promise<void> {
  await bulk.commit(async (change) => {
    const { keys } = change.store;
    await configure(change, { isPaused: true });
    for (const prefix of [keys.schedule(""), keys.template(""), keys.due("schedule")])
      change.draft.clear(prefix);
  });
  for (let pass = 0, before = -1; pass < deletePassesMax && bulk.changed > before; pass++) {
    before = bulk.changed;
    for (const state of ["active", "delayed", "waiting", "completed", "failed"] as const)
      await removeAll(bulk, state);
  }
  await bulk.commit(async ({ store, draft }) => {
    const { keys } = store;
    // Parents in other queues may retain journals here.
    const records = { prefix: keys.job("") };
    if ((await store.read(records, { countOnly: true })).count === 0) {
      draft.require({ key: records, count: 0 });
      for (const prefix of [`${keys.prefix}step/`, keys.due("deadline"), keys.due("group")])
        draft.clear(prefix);
      draft.clear(keys.starting(""));
      for (const kind of ["deadline", "group"]) draft.delete(keys.dueWake(kind));
    }
    for (const key of [keys.config, keys.wake, keys.delay, keys.cancel, keys.orphaned])
      draft.delete(key);
    draft.clear(keys.unique(""));
    draft.clear(keys.permits);
    draft.clear(keys.groupPermits());
    if ((await store.read({ prefix: keys.due("schedule") }, { countOnly: true })).count === 0) {
      draft.require({ key: { prefix: keys.due("schedule") }, count: 0 });
      draft.delete(keys.dueWake("schedule"));
    }
    draft.clear(keys.unconfirmed());
    draft.clear(keys.prefix + HISTORY);
  });
}
