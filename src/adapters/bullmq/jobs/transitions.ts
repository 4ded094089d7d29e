import type { RetryOptions } from "bullmq";
import { isFull } from "../../../client/api/retry.ts";
import { LEAN_CHARS_MAX } from "../../../jobs/core/reserve.ts";
import { refusals, resultRefused } from "../errors.ts";
import { rateWindowOf } from "../queue-meta.ts";
import { create } from "./add.ts";
import { hasChild, hasChildren, reportCompletion, reportFailure, reportRetry } from "./children.ts";
import { releaseOnFinish } from "./deduplication.ts";
import { type Failure, fitted, shortened } from "./failure.ts";
import { nextId } from "./job-ids.ts";
import { possibleNames } from "./job-key.ts";
import { detach, expire } from "./remove.ts";
import { StoredJob } from "./stored-job.ts";

/** With this token, BullMQ neither takes nor checks a lock. */
export const NO_TOKEN = "0";

/** The `failedReason` of a job that has completed without its return value. */
export const RESULT_DROPPED = "the return value was not stored, because the store was full";

export interface Finish {
  readonly state: "completed" | "failed";
  /** The return value as JSON, or the reason for the failure. */
  readonly outcome: string;
  readonly failure: Failure;
  readonly token: string;
  readonly now: number;
  readonly attempts: number;
  readonly isKept: boolean;
}

function checkLock(job: StoredJob, token: string, command: string): void {
  const held = job.required(command).lockToken;
  if (token === NO_TOKEN || (held !== undefined && held === token)) return;
  throw held === undefined ? refusals.noLock(job.id, command) : refusals.otherLock(job.id, command);
}

function checkActive(job: StoredJob, token: string, command: string): void {
  checkLock(job, token, command);
  if (job.record.index !== "active") throw refusals.notInState(job.id, "active", command);
}

function oneMoreAttempt({ record }: StoredJob): { attemptsMade: number } {
  return { attemptsMade: (record.attemptsMade ?? 0) + 1 };
}

/** Returns as much of an ending as the store can take, if it has refused the whole. */
export function fittedFinish({ draft, id, record }: StoredJob, whole: Finish): Finish {
  const { refusal } = draft.attempt;
  if (refusal === undefined) return whole;
  if (whole.state === "failed") {
    const outcome = shortened(whole.outcome, LEAN_CHARS_MAX);
    return { ...whole, outcome, failure: fitted(draft, whole.failure) };
  }
  // A scheduler still adds jobs to a full store, and kept ones would use up its reserve.
  const isScheduledInFull = record.repeatJobKey !== undefined && isFull(refusal);
  const how = isScheduledInFull ? { ...whole, isKept: false } : whole;
  if (how.outcome.length <= LEAN_CHARS_MAX) return how;
  if (!isFull(refusal)) throw resultRefused(id, refusal);
  return { ...how, outcome: "null", failure: { failedReason: RESULT_DROPPED } };
}

export function finish(job: StoredJob, how: Finish): void {
  const { state, outcome, now } = how;
  const command = "moveToFinished";
  const isCompleted = state === "completed";
  if (isCompleted && hasChildren(job, "unprocessed"))
    throw refusals.pendingChildren(job.id, command);
  if (isCompleted && hasChildren(job, "failed")) throw refusals.failedChildren(job.id, command);
  checkActive(job, how.token, command);
  const next = releaseOnFinish(job);
  if (next !== undefined) {
    nextId(job.draft, job.queue);
    const successor = new StoredJob(job.draft, job.queue, next.id);
    if (successor.exists) successor.emit("duplicated");
    else create(successor, { ...next, fields: { ...next.fields, timestamp: now } });
  }
  if (isCompleted) reportCompletion(job, outcome, now);
  else reportFailure(job, outcome, now);
  const { attemptsMade } = oneMoreAttempt(job);
  const result = isCompleted ? { returnvalue: outcome } : { failedReason: outcome };
  if (how.isKept) {
    const ended = {
      attemptsMade,
      finishedOn: now,
      ...(!isCompleted && { deferredFailure: undefined }),
    };
    job.moveToTimed(state, now, { ...how.failure, ...result, ...ended });
  } else expire(job);
  job.emit(state, { ...result, prev: "active" });
  if (!isCompleted && attemptsMade >= how.attempts) job.emit("retries-exhausted", { attemptsMade });
}

export function postpone(
  job: StoredJob,
  how: { token: string; now: number; delay: number; isAttempt: boolean; failure: Failure },
): void {
  checkActive(job, how.token, "moveToDelayed");
  job.update({ ...fitted(job.draft, how.failure), ...(how.isAttempt && oneMoreAttempt(job)) });
  job.delay(how.now, how.delay, { isBackoff: how.isAttempt });
}

/** Queues an active job again after a failed attempt. */
export function retry(
  job: StoredJob,
  how: { token: string; lifo: boolean; failure: Failure },
): void {
  checkActive(job, how.token, "retryJob");
  job.update({ ...fitted(job.draft, how.failure), ...oneMoreAttempt(job) });
  job.makeReady({ isFirst: how.lifo && !job.record.priority });
  job.emit("waiting", { prev: "active" });
}

/** Returns an active job to the front. Returns the time that is left of the rate limit's window. */
export function giveBack(job: StoredJob, token: string): number {
  checkLock(job, token, "moveJobFromActiveToWait");
  if (job.record.index === "active") {
    job.makeReady({ isFirst: true });
    job.emit("waiting", { prev: "active" });
  }
  return rateWindowOf(job.draft, job.queue)?.leftMs ?? 0;
}

/** Makes an active job wait for one child or for all. Returns `false` if there is no need. */
export function waitForChildren(
  job: StoredJob,
  { token, childKey, now }: { token: string; childKey: string | undefined; now: number },
): boolean {
  const command = "moveToWaitingChildren";
  if (hasChildren(job.required(command), "failed")) throw refusals.failedChildren(job.id, command);
  const mustWait = childKey
    ? hasChild(job, "unprocessed", childKey)
    : hasChildren(job, "unprocessed");
  if (!mustWait) return false;
  checkActive(job, token, command);
  job.moveToTimed("waiting-children", now);
  job.emit("waiting-children", { prev: "active" });
  return true;
}

/** Queues a finished job again. */
export function reprocess(
  job: StoredJob,
  state: "completed" | "failed",
  how: RetryOptions & { lifo?: boolean } = {},
): void {
  const { lifo = false, resetAttemptsMade, resetAttemptsStarted } = how;
  const { index } = job.required("reprocessJob").record;
  if (index !== state) throw refusals.notInState(job.id, state, "reprocessJob");
  reportRetry(job);
  job.update({
    finishedOn: undefined,
    processedOn: undefined,
    [state === "failed" ? "failedReason" : "returnvalue"]: undefined,
    ...(resetAttemptsMade && { attemptsMade: 0 }),
    ...(resetAttemptsStarted && { attemptsStarted: 0 }),
  });
  job.makeReady({ isFirst: lifo && !job.record.priority });
  job.emit("waiting", { prev: state });
}

export function promote(job: StoredJob): void {
  if (job.record.index !== "delayed") throw refusals.notInState(job.id, "delayed", "promote");
  job.update({ delay: 0 });
  job.makeReady();
  job.emit("waiting", { prev: "delayed" });
}

export function changeDelay(job: StoredJob, now: number, delay: number): void {
  const { index } = job.required("changeDelay").record;
  if (index !== "delayed") throw refusals.notInState(job.id, "delayed", "changeDelay");
  job.delay(now, delay);
}

export function changePriority(job: StoredJob, priority: number, lifo: boolean): void {
  job.required("changePriority").update({ priority });
  if (job.record.index === "ready") job.makeReady({ isFirst: lifo });
}

/** Returns whether the job was still one of its parent's unprocessed children. */
export function leaveParent(job: StoredJob, parentKey: string | undefined): boolean {
  const command = "removeChildDependency";
  const { parent } = job.required(command);
  // A job that has already left its parent no longer knows the parent's id.
  const exists = (key: string) =>
    parent?.jobKey === key
      ? parent.exists
      : possibleNames(key).some((name) => StoredJob.at(job.draft, name).exists);
  if (!parentKey || !exists(parentKey)) throw refusals.noParent(String(parentKey), command);
  if (!detach(job)) return false;
  job.update({ parent: undefined });
  return true;
}

/** Returns whether `token` still held the lock. */
export function extendLock(job: StoredJob, token: string, durationMs: number): boolean {
  const { lock } = job.record;
  if (lock === undefined || job.lockToken !== token) return false;
  const until = job.draft.attempt.clock.wallMs() + durationMs + (lock.graceMs ?? 0);
  job.update({ lock: { ...lock, until } });
  return true;
}

/** Lets the lock of a job that its worker has dropped expire when it would on Redis. */
export function endGrace(job: StoredJob, token: string): void {
  const { lock } = job.record;
  if (lock?.token !== token || lock.graceMs === undefined) return;
  job.update({ lock: { ...lock, until: lock.until - lock.graceMs, graceMs: undefined } });
}
