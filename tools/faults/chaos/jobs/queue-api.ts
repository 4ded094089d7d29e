import type * as Jobs from "d-engine/jobs";
import type { ApiSetup, JobApi } from "./job-api.ts";
import type { Keep, PlannedJob } from "./plan.ts";
import { dataOf } from "./texts.ts";

export function queueApi({ plan, client, load, onError }: ApiSetup): JobApi {
  const jobs = (load("d-engine/jobs") as typeof Jobs).queue(client, "work");
  // The job may be removed between the two reads.
  const hasNoResult = (id: string) =>
    jobs.result(id).then(
      () => false,
      ({ code }) => code === "DISK_FULL" || code === "KEY_NOT_FOUND",
    );
  return {
    isBulkAtomic: true,
    keys: {
      prefix: "_coordination/jobs/",
      permanent: /^work\/(live\/(config|wake|delay|cancel)|history\/[0-8])$/,
    },
    configure() {
      const { groupConcurrency, keep } = plan;
      const [completed, failed] = [retentionOf(keep.completed), retentionOf(keep.failed)];
      return jobs.configure({ groupConcurrency, keep: { completed, failed } });
    },
    add: async (job) => (await jobs.add(dataOf(job), optionsOf(job))).id,
    async addMany(planned) {
      const added = await jobs.addMany(
        planned.map((job) => ({ data: dataOf(job), ...optionsOf(job) })),
      );
      return added.map(({ id }) => id);
    },
    work(concurrency, handler) {
      const worker = jobs.work(
        ({ id, data, attempt }) => handler({ id, data, attempt, claim: attempt }),
        { concurrency, onError },
      );
      return { close: () => worker.close() };
    },
    async get(id) {
      const job = await jobs.get(id);
      if (job === undefined) return undefined;
      const { state, data, attempts: claims, result, error } = job;
      const isMarked = "isResultDropped" in job && job.isResultDropped === true;
      const isResultDropped = isMarked && result === undefined && (await hasNoResult(id));
      return { state, data, claims, result, isResultDropped, error: error?.message };
    },
    async countUnfinished() {
      const { waiting, delayed, active } = await jobs.counts();
      return waiting + delayed + active;
    },
    async removeFinished() {
      for (const state of ["completed", "failed"] as const) {
        let after: string | undefined;
        do {
          const page = await jobs.list(state, { limit: 200, ...(after && { after }) });
          await Promise.all(page.jobs.map(({ id }) => jobs.remove(id)));
          after = page.next;
        } while (after !== undefined);
      }
    },
  };
}

function optionsOf(job: PlannedJob): Jobs.JobOptions {
  const { name, hasOwnId, attempts, backoffMs, delayMs, priority, group } = job;
  return {
    attempts,
    priority,
    backoff: { firstMs: backoffMs, maxMs: backoffMs },
    ...(hasOwnId && { id: name }),
    ...(delayMs > 0 && { delayMs }),
    ...(group !== undefined && { group }),
  };
}

function retentionOf(keep: Keep): Jobs.Retention {
  return {
    count: keep.kind === "count" ? keep.count : 100_000,
    forMs: keep.kind === "age" ? keep.seconds * 1_000 : 3_600_000,
  };
}
