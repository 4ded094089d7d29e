import type { JobInfo } from "../../jobs/api/job-types.ts";
import { queue } from "../../jobs/api/queue.ts";
import { type QueueSummary, readQueues } from "../../jobs/store/read-queues.ts";
import type { JobEntry, JobQueueEntry, QueuesAnswer } from "../api-types.ts";
import type { Fields } from "../http/read-json.ts";
import { timeOf } from "../store/read-schedule-list.ts";
import { StoreClient } from "../store/store-client.ts";
import type { StoreContext } from "./call.ts";
import { optionalTextOf } from "./fields.ts";
import { cut } from "./queue-pages.ts";

const queuesMax = 100;
/** Maximum number of running jobs, and of failed jobs, in one response. */
const pageJobs = 25;
/** Maximum length of a job's data and of its error message in a response. */
const previewChars = 500;

/**
 * Lists the queues, with the running and failed jobs of the queue `name` or else of the first one.
 * `after` selects a page of the failed jobs. The page does not call it, but scripts for 0.3.0 may.
 */
export async function summarizeQueues(
  fields: Fields,
  { store }: StoreContext,
): Promise<QueuesAnswer> {
  const [wanted, after] = [optionalTextOf(fields, "name"), optionalTextOf(fields, "after")];
  await using client = new StoreClient(store);
  const summaries = await readQueues(client, { limit: queuesMax + 1 });
  const queues = summaries.slice(0, queuesMax).map(queueEntry);
  const more = summaries.length > queuesMax;
  const name = (queues.find((one) => one.name === wanted) ?? queues[0])?.name;
  if (name === undefined) return { queues, more, selected: null };
  const jobs = queue(client, name);
  const [active, failed] = await Promise.all([
    jobs.list("active", { limit: pageJobs }),
    jobs.list("failed", { limit: pageJobs, ...(after !== undefined && { after }) }),
  ]);
  const selected = {
    name,
    active: active.jobs.map(jobEntry),
    failed: failed.jobs.map(jobEntry),
    next: failed.next ?? null,
  };
  return { queues, more, selected };
}

function queueEntry(summary: QueueSummary): JobQueueEntry {
  const { name, isPaused, counts, workers, oldestWaitingAt } = summary;
  return { name, paused: isPaused, counts, workers, oldestWaitingAt: timeOf(oldestWaitingAt) };
}

function jobEntry(job: JobInfo): JobEntry {
  const { id, attempts, attemptsMax, error } = job;
  return {
    id,
    data: cut(JSON.stringify(job.data), previewChars),
    attempts,
    attemptsMax,
    startedAt: timeOf(job.startedAt),
    finishedAt: timeOf(job.finishedAt),
    process: job.worker?.process ?? null,
    error: error === undefined ? null : cut(`${error.name}: ${error.message}`, previewChars),
  };
}
