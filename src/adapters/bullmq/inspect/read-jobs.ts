import type { JobReason, ListOptions } from "../../../jobs/api/job-types.ts";
import type {
  InspectedDetails,
  InspectedJob,
  InspectedState,
} from "../../../jobs/inspect/queue-inspector.ts";
import {
  type Capacity,
  capacityReason,
  childrenReason,
  delayReason,
  failedChildReason,
  failedReason,
  lostWorkerReason,
  overdueReason,
} from "../../../jobs/inspect/reasons.ts";
import type { Matches } from "../../../jobs/inspect/scan/job-source.ts";
import { selectJobs } from "../../../jobs/inspect/scan/scan-records.ts";
import { dataMissing } from "../errors.ts";
import type { JobRecord } from "../jobs/job-record.ts";
import { logKey } from "../jobs/logs.ts";
import { entriesOf } from "../store/cache.ts";
import { attemptsOf, describeJob, isBackingOff } from "./describe-job.ts";
import { JOBS_PER_READ, PAGE_BYTES_MAX, type QueueReader } from "./queue-reader.ts";
import { readChildren } from "./read-children.ts";
import { readCapacity } from "./read-status.ts";
import { sourceOf } from "./source-of.ts";

interface Found {
  readonly job: InspectedJob;
  readonly record: JobRecord;
  readonly bytes: number;
}

interface Page {
  readonly jobs: InspectedJob[];
  readonly next: string | undefined;
}

const logLinesMax = 100;

export async function listJobs(
  reader: QueueReader,
  state: InspectedState,
  options: ListOptions,
): Promise<Page> {
  const { limit, after, explain, only, failure } = options;
  const source = sourceOf(reader);
  if ((state === "delayed" || state === "failed") && (only || failure))
    return await loadPage(reader, await selectJobs(source, state, options), { state, explain });
  const { entries, count } = await source.page(state, after ?? undefined, limit ?? 100);
  const next = entries.length < count ? entries.at(-1)?.cursor : undefined;
  return await loadPage(reader, { entries, next }, { state, explain });
}

/** Reads as many of the jobs as fit on a page. With a state, it leaves out those that have left it. */
export async function loadPage(
  reader: QueueReader,
  { entries, next: afterAll }: Matches,
  { state, explain }: { state: InspectedState | undefined; explain: boolean | undefined },
): Promise<Page> {
  const found: Found[] = [];
  let [taken, bytes] = [0, 0];
  while (taken < entries.length && bytes < PAGE_BYTES_MAX) {
    const part = entries.slice(taken, taken + JOBS_PER_READ);
    for (const one of await Promise.all(part.map(({ id }) => readJob(reader, id)))) {
      if (bytes >= PAGE_BYTES_MAX) break;
      taken += 1;
      bytes += one?.bytes ?? 0;
      if (one && one.job.state === (state ?? one.job.state)) found.push(one);
    }
  }
  const next = taken < entries.length ? entries[taken - 1]?.cursor : afterAll;
  if (!explain || found.length === 0) return { jobs: found.map(({ job }) => job), next };
  const capacity = await readCapacity(reader);
  const jobs = found.map(async (one) => withReason(one.job, await reasonOf(reader, one, capacity)));
  return { jobs: await Promise.all(jobs), next };
}

export async function inspectJob(
  reader: QueueReader,
  id: string,
): Promise<InspectedDetails | undefined> {
  const found = await readJob(reader, id);
  if (found === undefined) return undefined;
  const { job, record } = found;
  const [capacity, children, logs] = await Promise.all([
    readCapacity(reader),
    readChildren(reader, record),
    readLogs(reader, record),
  ]);
  const reason =
    job.state === "waiting-children" && children?.blocker !== undefined
      ? failedChildReason(children.awaited, children.blocker)
      : await reasonOf(reader, found, capacity);
  const steps = children === undefined ? [] : [children.step];
  return { ...withReason(job, reason), attemptLog: attemptsOf(record), steps, logs };
}

async function readJob(reader: QueueReader, id: string): Promise<Found | undefined> {
  const { queue } = reader;
  const [text, data] = await reader.texts([queue.of("job", id), queue.of("data", id)]);
  if (text === undefined) return undefined;
  if (data === undefined) throw dataMissing(id);
  const record = JSON.parse(text) as JobRecord;
  const bytes = Buffer.byteLength(text) + Buffer.byteLength(data);
  return { job: describeJob(id, record, data), record, bytes };
}

/** Reads backward, so that a response that is cut off for its size has the newest lines. */
async function readLogs(reader: QueueReader, { extra, logs }: JobRecord): Promise<string[]> {
  const [from, to] = logs ?? [0, 0];
  if (extra === undefined || from === to) return [];
  const prefix = reader.queue.extra(extra);
  const span = { start: logKey(prefix, from), end: logKey(prefix, to) };
  const page = await reader.range(span, { order: "descending", limit: logLinesMax });
  return entriesOf(page)
    .map(({ text }) => text)
    .reverse();
}

function withReason(job: InspectedJob, reason: JobReason | undefined): InspectedJob {
  return reason === undefined ? job : { ...job, reason };
}

async function reasonOf(
  reader: QueueReader,
  { job, record }: Found,
  capacity: Capacity,
): Promise<JobReason | undefined> {
  const { state, runAt, attempts: attempt, attemptsMax, error, worker } = job;
  if (state === "waiting") return capacityReason(capacity);
  if (state === "failed") return failedReason(attempt, error);
  if (state === "waiting-children") {
    const { extra = "" } = record;
    return childrenReason(await reader.count(`${reader.queue.extra(extra)}unprocessed/`));
  }
  if (runAt !== undefined) {
    if (runAt <= reader.now()) return overdueReason(runAt, capacity);
    const failure = error && isBackingOff(record) ? { attempt, attemptsMax, error } : undefined;
    return delayReason(runAt, failure);
  }
  const { workers, workerCount } = capacity;
  if (worker === undefined || workers.length < workerCount) return undefined;
  return workers.some(({ id }) => id === worker.id) ? undefined : lostWorkerReason();
}
