import type { JobInfo } from "../api/job-types.ts";
import { watchJob } from "./job-watch.ts";
import type { QueueStore } from "./queue-store.ts";
import { infoOf, noSuchJob, readJobs } from "./read-jobs.ts";

/** Yields a job now and after each change, until it has finished. */
export function followJob(
  store: QueueStore,
  id: string,
  given: AbortSignal | undefined,
): AsyncIterableIterator<JobInfo> {
  const others = [store.keys.active(id), store.keys.progress(id)];
  return watchJob(store, { id, others, signal: given }, async function* (changes, signal) {
    let last: JobInfo | undefined;
    for (;;) {
      await changes.next();
      let [job] = await changes.persist(() => readJobs(store, [id], { signal }));
      if (job === undefined && last !== undefined) {
        // A finished job may be removed before it is read, but its watch reports how it has ended.
        if (changes.end === undefined) continue;
        const { end } = changes;
        const progress = "progress" in last && { progress: last.progress };
        if (end !== "removed") job = { ...infoOf(id, end, last.data), ...progress };
      }
      if (job === undefined) throw noSuchJob(store, id);
      if (JSON.stringify(job) !== JSON.stringify(last)) yield job;
      if (job.finishedAt !== undefined) return;
      last = job;
    }
  });
}
