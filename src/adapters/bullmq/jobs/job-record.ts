import type { JobJson, JobState, ParentKeys } from "bullmq";
import { sortable } from "../../../jobs/core/sortable.ts";
import type { Index } from "../queue-keys.ts";

/** A worker's claim to an active job. */
export interface Lock {
  readonly token: string;
  /** When the lock expires unless it is extended, in Unix time. */
  readonly until: number;
  /** The last part of that time, which counts only while the worker's lease lasts. */
  readonly graceMs?: number | undefined;
  /** The worker whose lease also ends the lock, unless a `Queue` made the claim. */
  readonly worker?: string | undefined;
}

/** The fields of a new job. `opts` is JSON. */
export interface NewJob {
  readonly name: string;
  readonly opts: string;
  readonly timestamp: number;
  readonly delay: number;
  readonly priority: number;
  readonly parent?: ParentKeys | undefined;
  readonly repeatJobKey?: string | undefined;
  readonly deduplicationId?: string | undefined;
}

/** Everything about a job but its payload. `progress`, `stacktrace` and `returnvalue` are JSON. */
export interface JobRecord extends NewJob {
  /** The job's index, and its key there. Missing only in the middle of an operation. */
  readonly index?: Index | undefined;
  readonly position?: string | undefined;
  readonly lock?: Lock | undefined;
  readonly progress?: string | undefined;
  readonly attemptsMade?: number | undefined;
  readonly attemptsStarted?: number | undefined;
  readonly stalledCounter?: number | undefined;
  readonly processedOn?: number | undefined;
  readonly processedBy?: string | undefined;
  readonly finishedOn?: number | undefined;
  readonly failedReason?: string | undefined;
  readonly deferredFailure?: string | undefined;
  readonly stacktrace?: string | undefined;
  readonly returnvalue?: string | undefined;
  /** Names the keys of the job's logs and children, if it ever had any. Never reused. */
  readonly extra?: string | undefined;
  /** The number of the first log line, and the number after the last. */
  readonly logs?: readonly [from: number, to: number] | undefined;
}

/** The start of the position of every ready job without a priority. */
export const NO_PRIORITY = sortable(0);

export function stateOf({ index, position }: JobRecord): JobState | "unknown" {
  if (index !== "ready") return index ?? "unknown";
  return position?.startsWith(NO_PRIORITY) ? "waiting" : "prioritized";
}

export function parentKeyOf({ parent }: NewJob): string | undefined {
  return parent && `${parent.queueKey}:${parent.id}`;
}

/** Returns a job as BullMQ expects it. Shares no object with the record. */
export function toJobJson(id: string, record: JobRecord, data: string): JobJson {
  const { opts, parent, progress } = record;
  // BullMQ's type requires fields that its own backends leave undefined.
  return {
    id,
    name: record.name,
    data,
    opts: JSON.parse(opts),
    progress: progress === undefined ? 0 : JSON.parse(progress),
    delay: record.delay,
    priority: record.priority,
    timestamp: record.timestamp,
    attemptsStarted: record.attemptsStarted ?? 0,
    attemptsMade: record.attemptsMade ?? 0,
    stalledCounter: record.stalledCounter ?? 0,
    finishedOn: record.finishedOn,
    processedOn: record.processedOn,
    processedBy: record.processedBy,
    repeatJobKey: record.repeatJobKey,
    deduplicationId: record.deduplicationId,
    failedReason: record.failedReason,
    deferredFailure: record.deferredFailure,
    stacktrace: record.stacktrace,
    returnvalue: record.returnvalue,
    parentKey: parentKeyOf(record),
    parent: parent && { ...parent },
  } as JobJson;
}
