import { type BackoffPolicy, EngineError } from "@d-engine/core";
import type { JobError, JobState } from "../api/job-types.js";
import type { TraceCarrier } from "../api/trace-context.js";

export const RECORD_VERSION = 1;

/**
 * The value of `job/ID`. Claiming a job and giving it a slot in its group do not rewrite it, which
 * saves them a read. A `waiting` job may therefore be active, or be the `next` of its group.
 */
export interface JobRecord {
  readonly version: number;
  readonly state: Exclude<JobState, "active">;
  /** The job's index key, without the queue's prefix. */
  readonly key: string;
  /** The size of the payload. */
  readonly bytes: number;
  readonly priority: number;
  readonly addedAt: number;
  /** The number of attempts that have ended. */
  readonly attempts: number;
  readonly attemptsMax: number;
  readonly group?: string | undefined;
  /** Whether the job has started and still holds a slot of its group. */
  readonly hasSlot?: true | undefined;
  /** The number of attempts whose worker died. */
  readonly crashes?: number | undefined;
  readonly backoff?: Partial<BackoffPolicy> | undefined;
  readonly timeoutMs?: number | undefined;
  readonly uniqueForMs?: number | undefined;
  readonly trace?: TraceCarrier | undefined;
  readonly runAt?: number | undefined;
  readonly startedAt?: number | undefined;
  readonly finishedAt?: number | undefined;
  readonly error?: JobError | undefined;
  /** The handler's result, as JSON. */
  readonly result?: string | undefined;
  /** Set if the store had no room for the result. */
  readonly isResultDropped?: true | undefined;
}

/** The value of an index key. */
export interface Entry {
  readonly id: string;
  readonly bytes: number;
}

/** The value of a ready or standby key: all that a claim needs to know. */
export interface WaitingEntry extends Entry {
  readonly priority: number;
  readonly since: number;
  /** Set until the job's first start. */
  readonly group?: string | undefined;
  /** Whether the job may be what crashes its workers. A worker runs only one of these at a time. */
  readonly isSuspect?: true | undefined;
}

/** The value of an active key. */
export interface ActiveEntry extends Entry {
  readonly worker: string;
  /** The ready key that the job was claimed from, without the queue's prefix. */
  readonly from: string;
  readonly startedAt: number;
  readonly isCanceled?: true;
}

/** The value of `next/GROUP`. */
export interface NextEntry {
  readonly id: string;
  /** The job's ready key, without the queue's prefix. */
  readonly key: string;
}

/** A job and, if it is active, its claim. */
export interface StoredJob {
  readonly id: string;
  readonly record: JobRecord;
  readonly claim?: { readonly entry: ActiveEntry; readonly token: number } | undefined;
}

export type ClaimedJob = StoredJob & { readonly claim: NonNullable<StoredJob["claim"]> };

/**
 * A job that kills its process also costs the jobs beside it an attempt. They would be claimed
 * together again and fail together, so they are kept apart before their attempts run out.
 */
export function isSuspect({ crashes = 0, attempts, attemptsMax }: JobRecord): true | undefined {
  return crashes >= 2 || (crashes === 1 && attempts + 1 >= attemptsMax) ? true : undefined;
}

const decoder = new TextDecoder();

export function textOf(bytes: Uint8Array): string {
  return decoder.decode(bytes);
}

/** Decodes a value that a queue has written. */
export function parse<Value>(bytes: Uint8Array): Value {
  try {
    return JSON.parse(textOf(bytes)) as Value;
  } catch (cause) {
    const message = "a key of a queue is not JSON; do not write under _coordination/jobs/";
    throw new EngineError("INVALID_RESPONSE", message, { cause, outcome: "rejected" });
  }
}

/** The error for a job that has lost one of its keys, which are only ever deleted together. */
export function missingPart(id: string, part: "data" | "record"): EngineError {
  const message = `the ${part} of job ${JSON.stringify(id)} is missing; do not delete keys under _coordination/jobs/`;
  return new EngineError("INVALID_RESPONSE", message, { outcome: "rejected" });
}

export function parseRecord(bytes: Uint8Array): JobRecord {
  const record = parse<JobRecord>(bytes);
  if (record.version === RECORD_VERSION) return record;
  const message = `the job has format ${record.version}, but this release reads ${RECORD_VERSION}; upgrade d-engine`;
  throw new EngineError("VERSION_MISMATCH", message);
}
