import { realTime } from "../../base/timing/real-time.ts";
import type { QueueMinute } from "../../jobs/api/inspection-types.ts";
import type { ListOptions } from "../../jobs/api/job-types.ts";
import {
  type InspectedJob,
  type QueueInspector,
  startedAttempts,
} from "../../jobs/inspect/queue-inspector.ts";
import type { Fields } from "../http/read-json.ts";
import type {
  JobAnswer,
  JobKind,
  JobRow,
  JsonText,
  QueueAnswer,
  QueueList,
} from "../queue-types.ts";
import {
  inspectorOf,
  misspellingHint,
  QUEUES_LISTED,
  readQueueList,
  readQueueStatus,
} from "../queues/queue-catalog.ts";
import { StoreClient } from "../store/store-client.ts";
import type { StoreContext } from "./call.ts";
import { optionalTextOf, textOf } from "./fields.ts";
import { kindsOf, queueOf } from "./queue-fields.ts";

/** The jobs on a page of one state, and in each list of a page that shows all states. */
const pageJobs = { one: 25, all: 5 };
/** How much of a value is sent: for a row or a step, and for the page of its job. */
export const valueChars = { row: 300, page: 256 * 1024 };
/** The ids of jobs and schedules, and groups, have at most 400 bytes. */
export const nameBytesMax = 400;

export async function listAllQueues(_: Fields, { store }: StoreContext): Promise<QueueList> {
  await using client = new StoreClient(store);
  return await readQueueList(client, QUEUES_LISTED);
}

/**
 * Returns a queue's status with a page of the jobs in `state`, or with the first jobs of every state.
 * `find` selects the job with that id, and limits the lists to the group with that name.
 */
export async function readQueuePage(fields: Fields, { store }: StoreContext): Promise<QueueAnswer> {
  const ref = queueOf(fields);
  const [after, find] = [optionalTextOf(fields, "after"), optionalTextOf(fields, "find")];
  const [kinds, failure] = [kindsOf(fields, ref), optionalTextOf(fields, "failure")];
  await using client = new StoreClient(store);
  const status = await readQueueStatus(client, ref);
  if (status === undefined) return { status: null, lists: [], found: undefined };
  const jobs = inspectorOf(client, ref);
  const isName = find !== undefined && Buffer.byteLength(find) <= nameBytesMax;
  const hasLists = find === undefined || (isName && ref.kind === "jobs");
  const limit = kinds.length === 1 || failure ? pageJobs.one : pageJobs.all;
  const page = {
    limit,
    ...(after && { after }),
    ...(find && { group: find }),
    ...(failure && { failure }),
  };
  const [found, ...lists] = await Promise.all([
    isName ? jobs.inspect(find) : undefined,
    ...(hasLists ? kinds : []).map((kind) => listKind(jobs, kind, page)),
  ]);
  const shown = [status, ...lists.flatMap((list) => list.jobs), ...(found ? [found] : [])];
  const hinted = await misspellingHint(client, ref, shown);
  return {
    status: hinted(status),
    lists: lists.map((list) => ({ ...list, jobs: list.jobs.map((job) => listedRow(hinted(job))) })),
    found: found && listedRow(hinted(found)),
  };
}

async function listKind(jobs: QueueInspector, { state, only }: JobKind, page: ListOptions) {
  return {
    state,
    only,
    ...(await jobs.list(state, { ...page, explain: true, ...(only && { only }) })),
  };
}

export async function readJobPage(fields: Fields, { store }: StoreContext): Promise<JobAnswer> {
  const ref = queueOf(fields);
  await using client = new StoreClient(store);
  const details = await inspectorOf(client, ref).inspect(textOf(fields, "id"));
  const now = realTime.wallMs();
  if (details === undefined) return { job: null, now };
  const hinted = await misspellingHint(client, ref, [details]);
  // A mailbox may have 16 MiB.
  const { unreadMessages, ...shown } = details;
  const { attemptLog, logs } = details;
  const steps = details.steps.map((step) => ({
    ...step,
    result: jsonText(step.result, valueChars.row),
  }));
  const job = {
    ...rowOf(hinted(shown), valueChars.page),
    attemptLog,
    steps,
    ...(logs && { logs }),
  };
  return { job, now };
}

export async function readHistory(fields: Fields, { store }: StoreContext): Promise<QueueMinute[]> {
  await using client = new StoreClient(store);
  return await inspectorOf(client, queueOf(fields)).history();
}

export function listedRow(job: InspectedJob): JobRow {
  const error = job.error && {
    ...(job.error.step !== undefined && { step: job.error.step }),
    name: job.error.name,
    message: cut(job.error.message, valueChars.row),
  };
  const { attemptLog, steps, logs, unreadMessages, ...listed } = job as InspectedJob &
    Record<string, unknown>;
  return rowOf({ ...listed, error }, valueChars.row);
}

function rowOf(job: InspectedJob, chars: number): JobRow {
  const [data, result, progress] = [job.data, job.result, job.progress].map((one) =>
    jsonText(one, chars),
  );
  return { ...job, attempts: startedAttempts(job), data, result, progress };
}

export function jsonText(value: unknown, chars: number): JsonText | undefined {
  const json = JSON.stringify(value) as string | undefined;
  if (json === undefined || json.length <= chars) return json === undefined ? json : { json };
  return { json: cut(json, chars), wholeChars: json.length };
}

/** Shortens a text without splitting a surrogate pair. */
export function cut(text: string, chars: number): string {
  if (text.length <= chars) return text;
  return `${text.slice(0, chars).replace(/\p{Surrogate}$/u, "")}…`;
}
