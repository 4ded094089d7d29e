import { EngineError } from "../../base/errors.ts";
import { textOf } from "../../base/text.ts";
import type { BackoffPolicy } from "../../base/timing/backoff.ts";
import { TIME_MAX } from "../api/argument-checks.ts";
import type { JobError, JobState, JobWait } from "../api/job-types.ts";
import type { TraceCarrier } from "../api/trace-context.ts";

/** The version of a job that 0.3.0 can handle, and that of a job which uses a later feature. */
export const PLAIN = 1;
export const EXTENDED = 2;
/**
 * The version under which a job with `undo` is stored. It is `EXTENDED` in every other way. Older releases
 * refuse to read it, because they would cancel it without undoing, or retry it after a refund.
 */
const WITH_UNDO = 3;

/** The `runAt` of a job that waits without a deadline. */
export const NEVER = TIME_MAX;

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
  /** The number of attempts that progress has given back. `attemptsMax` includes them. */
  readonly attemptsEarned?: number | undefined;
  readonly group?: string | undefined;
  /** Whether the job has started and still holds a slot of its group. */
  readonly hasSlot?: true | undefined;
  /** The number of attempts whose worker died. */
  readonly crashes?: number | undefined;
  /** The number of crashes in its last attempt that did not count, because another job may have caused them. */
  readonly excused?: number | undefined;
  /** The number of crashes in a row before which it was the last suspect to start. */
  readonly startedLast?: number | undefined;
  readonly backoff?: (Partial<BackoffPolicy> & { readonly fixedMs?: number }) | undefined;
  readonly timeoutMs?: number | undefined;
  readonly deadline?: number | undefined;
  /** The stored schedule that has added the job, and the time for which it did. */
  readonly schedule?: { readonly id: string; readonly at: number } | undefined;
  /** Set while the job is delayed by the rate limit of its group. */
  readonly isThrottled?: true | undefined;
  readonly uniqueForMs?: number | undefined;
  readonly trace?: TraceCarrier | undefined;
  /** The `link` of the span of the last run. */
  readonly lastSpan?: string | undefined;
  readonly runAt?: number | undefined;
  readonly startedAt?: number | undefined;
  readonly finishedAt?: number | undefined;
  readonly error?: JobError | undefined;
  /** The attempt that ended with `error`, and the failed ones before it. See failure-log.ts. */
  readonly failure?: Omit<EarlierFailure, "error"> | undefined;
  /** When the failed attempt of `error.step` began. */
  readonly failedStepSince?: number | undefined;
  readonly earlier?: readonly EarlierFailure[] | undefined;
  /** The handler's result, as JSON. */
  readonly result?: string | undefined;
  /** Set if the store had no room for the result. */
  readonly isResultDropped?: true | undefined;
  /** Set while the job is delayed until one of these ends, or until `runAt`. */
  readonly waits?: readonly StoredWait[] | undefined;
  /** Set with `waits`, if the handler has paused the job. */
  readonly pause?: StoredPause | undefined;
  /** The deadline that has ended the last pause. It has passed, whatever the next worker's clock says. */
  readonly wokenAt?: number | undefined;
  /** Set if the last pause was ended only because its worker could not confirm it. */
  readonly isRechecked?: true | undefined;
  readonly earlyPause?: EarlyPause | undefined;
  /** Sets the job apart from others that have had its id. Only ids that a caller chose need it. */
  readonly nonce?: string | undefined;
  readonly dedupe?: Dedupe | undefined;
  readonly parent?: Parent | undefined;
  /** The `familyId`, under the name that releases have stored. A failed job keeps it, for a retry. */
  readonly brood?: string | undefined;
  /** The step whose stored failure has failed the job. */
  readonly failedStep?: string | undefined;
  /** Set once a step has declared an `undo`. See undoing.ts. */
  readonly undo?: UndoState | undefined;
  /** Set once a message has been posted, so that the job's end checks for unread ones. */
  readonly hasMail?: true | undefined;
}

export interface UndoState {
  readonly state: "declared" | "running" | "done" | "failed";
  /** Whether the job is removed once it is undone. Otherwise it fails. */
  readonly isCanceled?: true | undefined;
  /** The number of failed attempts since the last undo that succeeded, and the last error. */
  readonly failures?: number | undefined;
  readonly error?: JobError | undefined;
}

export interface StoredWait extends JobWait {
  /** Why the call is held back, as a sentence for operators. */
  readonly why?: string | undefined;
  /** Set if the step's last attempt has failed: when the job paused after that. */
  readonly failedAt?: number | undefined;
  /** Set for children that the handler awaits together with all its other children. */
  readonly isJoined?: true | undefined;
}

export interface StoredPause {
  /** The token of the run that has paused. */
  readonly token: number;
  /** The ready key that the job returns to, and its key under `unconfirmed/`. Both lack the queue's prefix. */
  readonly from: string;
  readonly unconfirmed: string | undefined;
}

/** The last point at which the handler continued although its job had been paused. */
export interface EarlyPause {
  /** The number of steps and waits that the handler had begun. */
  readonly calls: number;
  /** How long a later run waits for the handler at that point. Releases have stored this name. */
  readonly lingerMs: number;
  /** Whether it has happened there before. */
  readonly isRepeated: boolean;
}

export interface EarlierFailure {
  readonly attempt: number;
  readonly startedAt?: number | undefined;
  readonly endedAt?: number | undefined;
  /** Left out if it equals that of the failure before. */
  readonly error?: JobError | undefined;
}

export interface Dedupe {
  readonly key: string;
  /** Sorts the jobs of a key by when they got their data. Set when the job is stored. */
  readonly order?: string;
  /** When the job is due once no other with its key is ahead of it. */
  readonly dueAt?: number | undefined;
  /** The latest time to which debouncing may move the job. */
  readonly latestAt?: number | undefined;
}

/** The place of a child in its parent's step. */
export interface Parent {
  readonly queue: string;
  readonly id: string;
  readonly brood: string;
  readonly step: string;
  readonly index: number;
  readonly resultBytesMax: number;
}

/** The value of an index key. */
export interface Entry {
  readonly id: string;
  readonly bytes: number;
  /** Set for a failed parent, whose suspended children must be removed with it. */
  readonly brood?: string | undefined;
  /** Set for a failed child, whose parent may still need its journal. */
  readonly mayBeRetained?: true | undefined;
}

/** The value of a ready or standby key: all that a claim needs to know. */
export interface WaitingEntry extends Entry {
  readonly priority: number;
  readonly since: number;
  /** Set until the job's first start. */
  readonly group?: string | undefined;
  /** Whether the job may be what crashes its workers. A worker starts such jobs gradually. */
  readonly isSuspect?: true | undefined;
  readonly isPrimeSuspect?: true | undefined;
  /** Set if the job or its parent may have stored steps, which only its end can free. */
  readonly hasBegun?: true | undefined;
  /** Set if it is `EXTENDED`. */
  readonly version?: number | undefined;
}

/** The value of an active key. Its `id` may be empty if a worker of 0.6.0 has written it. */
export interface ActiveEntry extends Entry {
  readonly worker: string;
  /** The newest version of jobs that the worker knows. Version 0.6.0 refuses calls for a claim without it. */
  readonly knows?: number;
  /** The ready key that the job was claimed from, without the queue's prefix. */
  readonly from: string;
  readonly startedAt: number;
  readonly isCanceled?: true;
  /**
   * What happens to a canceled job instead of its removal: `suspend` if its parent has failed, `restart`
   * if that parent has been retried since, and `undo` if it has steps to undo.
   */
  readonly afterCancel?: "suspend" | "restart" | "undo" | undefined;
  /** Whether the job was canceled gracefully during this run. */
  readonly isCanceling?: true;
  /** Whether its parent has ended since. A run without steps is then canceled outright. */
  readonly isOrphan?: true;
  /** Set with `isOrphan` if the job had stored no step by then. */
  readonly hasNoSteps?: true | undefined;
  /** Set after its worker has died, if that must not fail the job. */
  readonly isExcused?: true;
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
 * together again and fail together, so they start apart before their attempts run out.
 */
export function isSuspect({ crashes = 0, attempts, attemptsMax }: JobRecord): true | undefined {
  return crashes >= 2 || (crashes === 1 && attempts + 1 >= attemptsMax) ? true : undefined;
}

/** Whether a suspect may start only in a worker that runs no other, so that its next crash counts. */
export function isPrimeSuspect({ startedLast = 0, excused = 0 }: JobRecord): true | undefined {
  return startedLast >= 2 || excused >= 3 ? true : undefined;
}

/** Faster than a spread, because records come in many shapes. */
export function changed(record: JobRecord, fields: Partial<JobRecord>): JobRecord {
  return Object.assign({}, record, fields);
}

/** Returns the id under which the keys of a job's children are kept, once it has any. */
export function familyIdOf(record: JobRecord): string | undefined {
  return record.brood;
}

/** Whether the end of the job concerns other jobs. */
export function isLinked({ dedupe, parent, brood: familyId }: JobRecord): boolean {
  return (dedupe ?? parent ?? familyId) !== undefined;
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
  if (record.version === PLAIN || record.version === EXTENDED) return record;
  if (record.version === WITH_UNDO) return changed(record, { version: EXTENDED });
  const message = `the job has format ${record.version}, but this release reads up to ${WITH_UNDO}; upgrade d-engine`;
  throw new EngineError("VERSION_MISMATCH", message);
}

export function recordJson(record: JobRecord): string {
  return JSON.stringify(record.undo ? changed(record, { version: WITH_UNDO }) : record);
}
