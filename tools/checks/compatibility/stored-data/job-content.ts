import type { BackendFactory, IQueueBackend } from "bullmq";
import type { EngineClient } from "../../../../src/index.ts";
import type { JobInfo, JobState } from "../../../../src/jobs/index.ts";

/** The job libraries under test, or those of a release. */
export interface JobPackages {
  readonly queue: typeof import("d-engine/jobs").queue;
  readonly bullmqBackend: (client: EngineClient) => BackendFactory<IQueueBackend>;
  readonly bullmq: Pick<typeof import("bullmq"), "FlowProducer" | "Queue" | "Worker">;
}

/** All that the public APIs report about the queues of `fill-jobs.ts`, by queue name. */
export interface JobContent {
  readonly queues: Readonly<Record<string, Readonly<Record<string, readonly JobInfo[]>>>>;
  readonly bullmq: Readonly<Record<string, object>>;
}

/** BullMQ insists on a connection, which the backend ignores. */
export const NO_REDIS = { connection: {} };
export const HOUR_MS = 3_600_000;

const states: readonly JobState[] = ["waiting", "delayed", "active", "completed", "failed"];
const bullmqStates = [...states, "prioritized", "waiting-children"] as const;

/** The data of the job with this id or name. Fixtures contain it, so it must not change. */
export function dataOf(name: string): object {
  return { for: name, text: "значение 🔑", list: [1.5, null, { deep: true }] };
}

/** The result of the job with this id or name. Fixtures contain it, so it must not change. */
export function resultOf(name: string): object {
  return { done: name };
}

/** Reads every job without changing any, and returns plain JSON. */
export async function readJobs(packages: JobPackages, client: EngineClient): Promise<JobContent> {
  const queues: Record<string, Record<string, readonly JobInfo[]>> = {};
  for (const name of ["mails", "reports"]) {
    const jobs = packages.queue(client, name);
    const lists = states.map(async (state) => [state, (await jobs.list(state)).jobs]);
    queues[name] = Object.fromEntries(await Promise.all(lists));
  }
  const bullmq: Record<string, object> = {};
  for (const name of ["orders", "held", "products", "parts", "repeating"]) {
    bullmq[name] = await readBullmqQueue(packages, client, name);
  }
  return JSON.parse(JSON.stringify({ queues, bullmq }));
}

async function readBullmqQueue(
  { bullmq, bullmqBackend }: JobPackages,
  client: EngineClient,
  name: string,
): Promise<object> {
  const queue = new bullmq.Queue(name, NO_REDIS, bullmqBackend(client));
  try {
    const jobs: Record<string, object[]> = {};
    for (const state of bullmqStates) {
      const described = (await queue.getJobs(state)).map(async (job) => ({
        ...job.toJSON(),
        logs: (await queue.getJobLogs(job.id!)).logs,
        children: await job.getDependencies(),
      }));
      jobs[state] = await Promise.all(described);
    }
    return {
      jobs,
      schedulers: await queue.getJobSchedulers(),
      isPaused: await queue.isPaused(),
      concurrency: await queue.getGlobalConcurrency(),
    };
  } finally {
    await queue.close();
  }
}
