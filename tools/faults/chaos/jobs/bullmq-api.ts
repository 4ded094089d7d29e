import type * as Bullmq from "bullmq";
import type * as Adapter from "d-engine/adapters/bullmq";
import type { ApiSetup, JobApi } from "./job-api.ts";
import type { Keep, Plan, PlannedJob } from "./plan.ts";
import { dataOf } from "./texts.ts";

const connection = {};

export function bullmqApi({ plan, client, load, onError }: ApiSetup): JobApi {
  const { Queue, Worker, setDefaultBackendFactory } = load("bullmq") as typeof Bullmq;
  const { bullmqBackend } = load("d-engine/adapters/bullmq") as typeof Adapter;
  setDefaultBackendFactory(bullmqBackend(client));
  const queue = new Queue("work", { connection }).on("error", onError);
  return {
    isBulkAtomic: false,
    keys: {
      prefix: "_coordination/bullmq/",
      permanent: /^work\/(meta|last-id|limiter|live\/wake|(events|metrics|history)\/.*)$/,
    },
    configure: async () => void (await queue.waitUntilReady()),
    add: async (job) => (await queue.add(job.name, dataOf(job), optionsOf(job, plan))).id!,
    async addMany(jobs) {
      const bulk = jobs.map((job) => ({
        name: job.name,
        data: dataOf(job),
        opts: optionsOf(job, plan),
      }));
      return (await queue.addBulk(bulk)).map(({ id }) => id!);
    },
    work(concurrency, handler) {
      const processor = ({ id, name, data, attemptsMade, attemptsStarted }: Bullmq.Job) =>
        handler({ id: id!, name, data, attempt: attemptsMade + 1, claim: attemptsStarted });
      // No job fails because of kills. The checker notices every stall that has no kill.
      const options = { connection, concurrency, maxStalledCount: 100 };
      const worker = new Worker("work", processor, options).on("error", onError);
      return {
        close: () => worker.close(),
      };
    },
    async get(id) {
      // A finished job no longer changes, so the state is read first.
      const state = await queue.getJobState(id);
      const job = await queue.getJob(id);
      if (job === undefined) return undefined;
      const { data, attemptsStarted: claims, returnvalue, failedReason: error } = job;
      const isResultDropped = returnvalue === null && /was not stored/.test(error ?? "");
      return { state, data, claims, result: returnvalue ?? undefined, isResultDropped, error };
    },
    countUnfinished: () => queue.getJobCountByTypes("waiting", "prioritized", "delayed", "active"),
    async removeFinished() {
      for (const state of ["completed", "failed"] as const) await queue.clean(0, 0, state);
    },
  };
}

function optionsOf(job: PlannedJob, { keep }: Plan): Bullmq.JobsOptions {
  const { name, hasOwnId, attempts, backoffMs, delayMs, priority } = job;
  return {
    attempts,
    priority,
    backoff: backoffMs,
    delay: delayMs,
    removeOnComplete: retentionOf(keep.completed),
    removeOnFail: retentionOf(keep.failed),
    ...(hasOwnId && { jobId: name }),
  };
}

function retentionOf(keep: Keep): false | number | Bullmq.KeepJobs {
  if (keep.kind === "all") return false;
  return keep.kind === "count" ? keep.count : { age: keep.seconds };
}
