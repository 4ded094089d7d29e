import type { CallOptions } from "../../client/api/client-types.ts";
import type { AttemptInfo, JobDetails, QueueStatus, StepInfo } from "../api/inspection-types.ts";
import type { JobInfo, JobPage, JobState, ListOptions } from "../api/job-types.ts";
import type { SearchOptions, SearchPage } from "../api/search-types.ts";
import { readFailures } from "../store/failure-log.ts";
import { listGroup } from "../store/list-group.ts";
import type { QueueStore } from "../store/queue-store.ts";
import {
  listJobs,
  loadPage,
  type ReadJob,
  type ReadPage,
  readWholeJobs,
} from "../store/read-jobs.ts";
import { summarize } from "../store/read-queues.ts";
import { Explainer } from "./explainer.ts";
import { overdueScheduleReason } from "./overdue-schedule-reason.ts";
import { startedAttempts } from "./queue-inspector.ts";
import { readCapacity } from "./read-capacity.ts";
import { readLongestRunning } from "./read-longest-running.ts";
import { readRunningSteps } from "./read-running-steps.ts";
import { readStepLog } from "./read-step-log.ts";
import { selectJobs } from "./scan/scan-records.ts";
import { searchJobs } from "./scan/search-jobs.ts";
import { sourceOf } from "./source-of.ts";

/** A reason may take a few reads, and a page may have 1,000 jobs. */
const explainedAtOnce = 25;

/** Resolves to `undefined` if the queue has no keys. */
export async function readStatus(store: QueueStore): Promise<QueueStatus | undefined> {
  const { count } = await store.read({ prefix: store.keys.prefix }, { countOnly: true });
  if (count === 0) return undefined;
  const [summary, capacity, { count: schedules }] = await Promise.all([
    summarize(store),
    readCapacity(store),
    store.read({ prefix: store.keys.schedule("") }, { countOnly: true }),
  ]);
  const longestRunning = capacity.active === 0 ? undefined : await readLongestRunning(store);
  const { isPaused, workerCount, workers } = capacity;
  const { concurrency, rate, groupConcurrency, groupRate, jobsMax } = capacity.config;
  return {
    ...summary,
    ...{ isPaused, workerCount, workers },
    ...(longestRunning && { longestRunning }),
    ...(schedules > 0 && { schedules }),
    limits: { concurrency, rate, groupConcurrency, ...(groupRate && { groupRate }), jobsMax },
    reason:
      (await new Explainer(store, capacity).ofQueue()) ??
      (schedules > 0 ? await overdueScheduleReason(store, capacity) : undefined),
  };
}

export async function listPage(
  store: QueueStore,
  state: JobState,
  options: ListOptions,
): Promise<JobPage> {
  const { group, explain, only, failure, ...paging } = options;
  const { limit, after, ...bounds } = paging;
  let page: ReadPage;
  if ((state === "delayed" || state === "failed") && (only || failure)) {
    const matches = await selectJobs(sourceOf(store, bounds), state, options);
    page = await loadPage(store, state, matches, bounds);
  } else if (typeof group === "string") page = await listGroup(store, state, group, paging);
  else page = await listJobs(store, state, paging);
  return await shown(store, page, explain, bounds);
}

export function searchPage(
  store: QueueStore,
  text: string,
  options: SearchOptions,
): Promise<SearchPage> {
  const { state, explain, limit, after, ...bounds } = options;
  return searchJobs(sourceOf(store, bounds), text, options, async (matches) =>
    shown(store, await loadPage(store, state ?? undefined, matches, bounds), explain, bounds),
  );
}

async function shown(
  store: QueueStore,
  { jobs, next }: ReadPage,
  explain: boolean | undefined,
  bounds: CallOptions,
): Promise<JobPage> {
  return {
    jobs: explain ? await explained(store, jobs, bounds) : jobs.map(({ info }) => info),
    next,
  };
}

export async function inspectJob(store: QueueStore, id: string): Promise<JobDetails | undefined> {
  const [job] = await readWholeJobs(store, [id]);
  if (job === undefined) return undefined;
  const [[info], log] = await Promise.all([explained(store, [job]), readStepLog(store, job)]);
  return { ...info!, attemptLog: attemptsOf(job, log.steps), ...log };
}

async function explained(
  store: QueueStore,
  jobs: readonly ReadJob[],
  options?: CallOptions,
): Promise<JobInfo[]> {
  if (jobs.length === 0) return [];
  const explainer = new Explainer(store, await readCapacity(store), options);
  const all: JobInfo[] = [];
  for (let at = 0; at < jobs.length; at += explainedAtOnce) {
    const part = jobs.slice(at, at + explainedAtOnce).map(async (job) => {
      const reason = await explainer.ofJob(job);
      const runningSteps = job.active && (await readRunningSteps(store, job.id, options));
      return { ...job.info, ...(reason && { reason }), ...(runningSteps && { runningSteps }) };
    });
    all.push(...(await Promise.all(part)));
  }
  return all;
}

function attemptsOf({ record, active, info }: ReadJob, steps: readonly StepInfo[]): AttemptInfo[] {
  const attempts = readFailures(record);
  const startedAt = active?.startedAt ?? record.startedAt;
  if (record.state === "completed") {
    attempts.push({
      attempt: record.attempts,
      startedAt,
      endedAt: record.finishedAt,
      error: undefined,
    });
  } else if (startedAttempts(info) > record.attempts) {
    attempts.push({
      attempt: record.attempts + 1,
      startedAt,
      endedAt: undefined,
      error: undefined,
    });
  }
  // An attempt continues after a wait, but only the start of its last part is stored.
  return attempts.map((attempt, at) => {
    const from = attempt.attempt === 1 && at === 0 ? 0 : attempts[at - 1]?.endedAt;
    if (from === undefined || attempt.startedAt === undefined) return attempt;
    const first = steps.find((step) => (step.startedAt ?? -1) > from)?.startedAt;
    return { ...attempt, startedAt: Math.min(attempt.startedAt, first ?? attempt.startedAt) };
  });
}
