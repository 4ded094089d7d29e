import { isEngineError } from "../../../base/errors.ts";
import type { ChildInfo, StepInfo } from "../../../jobs/api/inspection-types.ts";
import type { ChildList } from "../jobs/children.ts";
import { type JobName, readChildIds, splitJobKey } from "../jobs/job-key.ts";
import type { JobRecord } from "../jobs/job-record.ts";
import { listedName, QueueKeys } from "../queue-keys.ts";
import { entriesOf } from "../store/cache.ts";
import { parsed } from "../store/reads.ts";
import { lastErrorOf } from "./describe-job.ts";
import { JOBS_PER_READ, type QueueReader } from "./queue-reader.ts";

/** A child as its parent lists it. */
interface Listed {
  readonly jobKey: string;
  readonly list: ChildList;
  /** The reason for the failure of an ignored child. */
  readonly text: string;
}

export interface Children {
  readonly step: StepInfo;
  /** The number of children that the parent waits for. */
  readonly awaited: number;
  /** A child that has failed without an option that lets its parent continue. */
  readonly blocker: ChildInfo | undefined;
}

const childrenMax = 50;
const lists = ["unprocessed", "failed", "ignored", "processed"] as const;

/** Describes the children of a job as one step, unless it has none. */
export async function readChildren(
  reader: QueueReader,
  parent: JobRecord,
): Promise<Children | undefined> {
  if (parent.extra === undefined) return undefined;
  const extra = reader.queue.extra(parent.extra);
  const pages = await Promise.all(lists.map((list) => readList(reader, extra, list)));
  const [awaited = 0, failed = 0, ignored = 0, completed = 0] = pages.map(({ count }) => count);
  const listed = pages.flatMap(({ children }) => children).slice(0, childrenMax);
  if (listed.length === 0) return undefined;
  const jobs: ChildInfo[] = [];
  for (let from = 0; from < listed.length; from += JOBS_PER_READ) {
    const part = listed.slice(from, from + JOBS_PER_READ);
    const jobKeys = part.map(({ jobKey }) => jobKey);
    const ids = await readChildIds((keys) => reader.texts(keys), extra, jobKeys);
    const names = jobKeys.map((jobKey) => splitJobKey(jobKey, ids.get(jobKey)));
    jobs.push(
      ...(await Promise.all(part.map((child, at) => readChild(reader, names[at]!, child)))),
    );
  }
  const blockers = jobs.slice(0, awaited).filter(({ state }) => state === "failed");
  const ends = jobs.flatMap(({ endedAt }) => endedAt ?? []);
  const hasAllEnds = awaited === 0 && ends.length === failed + ignored + completed;
  const step: StepInfo = {
    kind: "children",
    name: "children",
    state: failed > 0 ? "failed" : awaited > 0 ? "waiting" : "done",
    // A processor may add children at any time, which BullMQ does not record.
    startedAt: parent.processedOn === undefined ? parent.timestamp : undefined,
    endedAt: hasAllEnds ? Math.max(...ends) : undefined,
    until: undefined,
    children: {
      unfinished: awaited - blockers.length,
      completed,
      failed: failed + ignored + blockers.length,
      jobs,
    },
  };
  return { step, awaited, blocker: blockers[0] };
}

async function readList(
  reader: QueueReader,
  extra: string,
  list: ChildList,
): Promise<{ count: number; children: Listed[] }> {
  const prefix = `${extra}${list}/`;
  const page = await reader.range({ prefix }, { limit: childrenMax, keysOnly: list !== "ignored" });
  const children = entriesOf(page).map(({ key, text }) => {
    return { jobKey: decodeURIComponent(key.slice(prefix.length)), list, text };
  });
  return { count: page.count, children };
}

async function readChild(
  reader: QueueReader,
  { qualifiedName, id }: JobName,
  { list, text }: Listed,
): Promise<ChildInfo> {
  const record = await readRecord(reader, new QueueKeys(qualifiedName).of("job", id));
  const hasFailed = list === "unprocessed" ? record?.index === "failed" : list !== "processed";
  const listedError = list === "ignored" ? { name: "Error", message: text } : undefined;
  const error = hasFailed ? ((record && lastErrorOf(record)) ?? listedError) : undefined;
  const state = hasFailed ? "failed" : list === "processed" ? "completed" : "unfinished";
  return {
    queue: listedName(qualifiedName),
    id,
    state,
    endedAt: state === "unfinished" ? undefined : record?.finishedOn,
    error: error && { name: error.name, message: error.message },
  };
}

/** A user who may not read the child's queue still gets what the parent's own keys say. */
async function readRecord(reader: QueueReader, key: string): Promise<JobRecord | undefined> {
  try {
    return parsed<JobRecord>((await reader.texts([key]))[0]);
  } catch (error) {
    if (isEngineError(error, "PERMISSION_DENIED")) return undefined;
    throw error;
  }
}
