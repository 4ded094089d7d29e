/* The bulk calls that can be limited to the jobs that back off, or to one group of failures. */
import type { RetryAllOptions, RunAllNowOptions } from "../api/failure-types.ts";
import { isMarkedBackoff } from "../core/delay-mark.ts";
import { isBackingOff, stepBackoffs } from "../store/backoff.ts";
import type { Bulk, Repair } from "../store/bulk.ts";
import type { StoredJob } from "../store/job-record.ts";
import type { QueueChange } from "../store/queue-change.ts";
import { retryJob } from "../store/repairs.ts";
import { runNow } from "../store/waits.ts";
import { readCurrentFailures } from "./read-current-failures.ts";
import { kindOf } from "./scan/failure-kind.ts";

export function retryAll(bulk: Bulk, { failure }: RetryAllOptions): Promise<void> {
  const retry = retryJob({ skipsRefused: true });
  return bulk.each("failed", "ascending", async (change, job) => {
    if (failure && !(await findFailure(change, job, failure))) return false;
    return await retry(change, job);
  });
}

export function runAllNow(bulk: Bulk, { only, failure }: RunAllNowOptions): Promise<void> {
  if (!only && !failure) return bulk.each("delayed", "ascending", runNow);
  const endBackoff: Repair = async (change, job) => {
    const { record } = job;
    const found = failure ? await findFailure(change, job, failure) : undefined;
    if (!isBackingOff(record) || (failure && !found)) return false;
    const waits = stepBackoffs(record).filter(({ name }) => !found || name === found.error.step);
    return await runNow(change, job, record.waits && waits);
  };
  return bulk.each("delayed", "ascending", endBackoff, (key) => isMarkedBackoff(key) !== false);
}

async function findFailure({ store }: QueueChange, job: StoredJob, key: string) {
  const [current] = await readCurrentFailures(store, [job]);
  return current!.failures.find(({ error }) => kindOf(error).key === key);
}
