import type { JobRecord } from "../jobs/job-record.ts";
import { StoredJob } from "../jobs/stored-job.ts";
import type { QueueKeys } from "../queue-keys.ts";
import type { Batcher } from "../store/batcher.ts";
import { parsed, readEntries, readTexts } from "../store/reads.ts";
import type { EndedRun } from "./attempt-reports.ts";

/** A record can have 1 MiB. */
const recordsPerRead = 50;

/**
 * Returns active jobs to the front if their lock has expired or their worker's lease has ended.
 * `isAlive` may be out of date, because the store checks the workers that it reports as dead.
 */
export async function recoverStalled(
  store: Batcher,
  queue: QueueKeys,
  { stallsMax, isAlive }: { stallsMax: number; isAlive: (worker: string) => boolean },
): Promise<EndedRun[]> {
  // Each job goes before those already returned, so the oldest must come last.
  const active = await readEntries(store, { prefix: queue.index.active }, { order: "descending" });
  const recovered: EndedRun[] = [];
  for (let from = 0; from < active.length; from += recordsPerRead) {
    const ids = active.slice(from, from + recordsPerRead).map(({ text }) => text);
    const keys = ids.map((id) => queue.of("job", id));
    const records = (await readTexts(store, keys)).map(parsed<JobRecord>);
    const suspects = ids.filter((_, at) => {
      const { index, lock } = records[at] ?? {};
      if (lock === undefined) return index === "active";
      return lock.until <= store.clock.wallMs() || (lock.worker && !isAlive(lock.worker));
    });
    const moved = await Promise.all(
      suspects.map((id) =>
        store.move(queue, (draft) => recover(new StoredJob(draft, queue, id), stallsMax)),
      ),
    );
    recovered.push(...moved.flatMap((run) => run ?? []));
  }
  return recovered.reverse();
}

function recover(job: StoredJob, stallsMax: number): EndedRun | undefined {
  const { draft, queue } = job;
  const { index, repeatJobKey, stalledCounter = 0 } = job.record;
  if (index !== "active" || (job.lockToken !== undefined && !job.isOrphan)) return undefined;
  job.update({ stalledCounter: stalledCounter + 1 });
  const isScheduled = repeatJobKey !== undefined && draft.has(queue.of("scheduler", repeatJobKey));
  if (stalledCounter >= stallsMax && !isScheduled) {
    job.update({ deferredFailure: "job stalled more than allowable limit" });
  }
  job.makeReady({ priority: 0, isFirst: true });
  job.emit("waiting", { prev: "active" });
  job.emit("stalled");
  return { id: job.id, record: job.record };
}
