/* Turns the record of a BullMQ job into the shapes that d-engine's own queues use. */

import type { JobsOptions } from "bullmq";
import { processOf } from "../../../coordination/ownership/process-label.ts";
import type { AttemptInfo } from "../../../jobs/api/inspection-types.ts";
import type { JobError } from "../../../jobs/api/job-types.ts";
import { isMarkedBackoff } from "../../../jobs/core/delay-mark.ts";
import { numberAt } from "../../../jobs/core/sortable.ts";
import type { InspectedJob, InspectedState } from "../../../jobs/inspect/queue-inspector.ts";
import type { ScannedJob } from "../../../jobs/inspect/scan/job-source.ts";
import type { JobRecord } from "../jobs/job-record.ts";
import { RESULT_DROPPED } from "../jobs/transitions.ts";
import { listedName } from "../queue-keys.ts";
import { parsed } from "../store/reads.ts";

const failedAttemptsMax = 10;

export function inspectedState({ index }: JobRecord): InspectedState {
  return index === "ready" || index === undefined ? "waiting" : index;
}

export function describeJob(id: string, record: JobRecord, data: string): InspectedJob {
  const { name, priority, parent, progress, lock, position = "", attemptsMade = 0 } = record;
  const state = inspectedState(record);
  const process = lock?.worker === undefined ? undefined : processOf(lock.worker);
  return {
    id,
    name,
    state,
    data: JSON.parse(data),
    priority,
    group: undefined,
    attempts: attemptsMade + Number(state === "active"),
    attemptsMax: Math.max(1, Number(optionsOf(record).attempts ?? 1)),
    addedAt: record.timestamp,
    runAt: state === "delayed" ? numberAt(position, 0) : undefined,
    startedAt: record.processedOn,
    finishedAt: record.finishedOn,
    worker:
      lock?.worker === undefined ? undefined : { id: lock.worker, ...(process && { process }) },
    error: lastErrorOf(record),
    result: isResultDropped(record) ? undefined : parsed(record.returnvalue),
    ...(isResultDropped(record) && { isResultDropped: true }),
    ...(progress !== undefined && { progress: JSON.parse(progress) }),
    ...(parent && { parent: { queue: listedName(parent.queueKey), id: parent.id ?? "" } }),
  };
}

/** Whether the job is delayed because an attempt has failed. */
export function isBackingOff(record: JobRecord): boolean {
  const { index, failedReason, position = "" } = record;
  if (index !== "delayed") return false;
  return (
    isMarkedBackoff(position) ?? (failedReason !== undefined && Boolean(optionsOf(record).backoff))
  );
}

/** Returns the error for which the job has failed or backs off, if it does. */
export function currentFailures(record: JobRecord): ScannedJob["failures"] {
  if (record.index !== "failed" && !isBackingOff(record)) return [];
  // A thrown value that is not an error leaves no reason.
  const error = lastErrorOf(record) ?? { name: "Error", message: "" };
  return [{ error, firstAt: failedAt(record), lastAt: failedAt(record) }];
}

function failedAt({ finishedOn, position = "", delay }: JobRecord): number {
  return finishedOn ?? numberAt(position, 0) - Math.ceil(delay);
}

/** BullMQ keeps the message of the last error, and the stacks of those errors that had one. */
export function lastErrorOf(record: JobRecord): JobError | undefined {
  const { failedReason: message } = record;
  if (message === undefined || isResultDropped(record)) return undefined;
  const stack = stacksOf(record).at(-1);
  // Either text may have been cut.
  if (!stack?.includes(message.slice(0, 50))) return { name: "Error", message };
  return { ...errorOfStack(stack), message };
}

/** BullMQ stores the times of the latest attempt only. Earlier ones are numbered back from it. */
export function attemptsOf(record: JobRecord): AttemptInfo[] {
  const { index, attemptsMade = 0, processedOn, finishedOn } = record;
  const errors = stacksOf(record).map(errorOfStack);
  const last = lastErrorOf(record);
  if (last !== undefined) errors.splice(errors.length - Number("stack" in last), 1, last);
  const failed = attemptsMade - Number(index === "completed");
  const kept = errors.slice(Math.max(0, errors.length - Math.min(failed, failedAttemptsMax)));
  const attempts = kept.map((error, at): AttemptInfo => {
    const attempt = failed - kept.length + at + 1;
    if (attempt < failed || !(index === "failed" || isBackingOff(record)))
      return { attempt, startedAt: undefined, endedAt: undefined, error };
    return { attempt, startedAt: processedOn, endedAt: failedAt(record), error };
  });
  if (index !== "active" && index !== "completed") return attempts;
  const latest = { attempt: failed + 1, startedAt: processedOn, endedAt: finishedOn };
  return [...attempts, { ...latest, error: undefined }];
}

function optionsOf({ opts }: JobRecord): JobsOptions {
  return JSON.parse(opts) as JobsOptions;
}

function isResultDropped({ index, failedReason }: JobRecord): boolean {
  return index === "completed" && failedReason === RESULT_DROPPED;
}

function stacksOf({ stacktrace }: JobRecord): string[] {
  return (parsed<unknown[]>(stacktrace) ?? []).map(String);
}

/** A stack starts with `NAME: MESSAGE`, or only the name if the message is empty. */
function errorOfStack(stack: string): JobError {
  const [head = ""] = stack.split("\n    at ", 1);
  const [start = "", name = "Error"] = /^([\w$.]+)(?: \[\w+\])?(?:: |$)/.exec(head) ?? [];
  return { name, message: head.slice(start.length), stack };
}
