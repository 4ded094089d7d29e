/* The sentences that say why a job is not running. Both kinds of queue use them. */
import type { QueueStatus } from "../api/inspection-types.ts";
import type { JobError, JobReason, JobUndo } from "../api/job-types.ts";

/** The facts that decide whether a queue can start a job. */
export interface Capacity extends Pick<QueueStatus, "isPaused" | "workerCount" | "workers"> {
  /** Set if the pause ends by itself. */
  readonly pausedUntil?: number | undefined;
  readonly active: number;
  readonly concurrency: number | null;
  /** Set while the rate limit allows no start. `max` is unknown if a handler has imposed the limit. */
  readonly usedUpRate?:
    | { readonly max?: number; readonly perMs?: number; readonly until?: number | undefined }
    | undefined;
}

/** Explains why a job that is ready to run has not started. */
export function capacityReason(capacity: Capacity): JobReason {
  const { isPaused, pausedUntil: until, workerCount, active, concurrency, usedUpRate } = capacity;
  const lacksWorker = workerCount === 0;
  if (isPaused) {
    const pause =
      until === undefined
        ? "The queue is paused"
        : `A handler has paused the queue until ${timeText(until)}`;
    const message = `${pause}${lacksWorker ? ", and it has no worker" : ""}.`;
    return { kind: "paused", message, ...(until !== undefined && { until }) };
  }
  if (lacksWorker) return { kind: "no-worker", message: "The queue has no worker." };
  if (usedUpRate !== undefined) return rateReason(usedUpRate);
  if (concurrency !== null && active >= concurrency) {
    const message = `The queue is at its concurrency limit of ${counted(concurrency, "active job")}.`;
    return { kind: "concurrency", message };
  }
  return slotsReason(capacity);
}

function rateReason({ max, perMs, until }: NonNullable<Capacity["usedUpRate"]>): JobReason {
  const limit =
    max === undefined || perMs === undefined
      ? "A handler has set a rate limit"
      : `The rate limit of ${rateText({ max, perMs })} is used up`;
  if (until === undefined) return { kind: "rate", message: `${limit}.` };
  return { kind: "rate", message: `${limit} until ${timeText(until)}.`, until };
}

export function groupRateReason(
  group: string,
  rate: { readonly max: number; readonly perMs: number },
  until: number,
): JobReason {
  const limit = `the rate limit of its group ${JSON.stringify(group)}, ${rateText(rate)}`;
  const message = `It is held back by ${limit}, which is used up until ${timeText(until)}.`;
  return { kind: "group", message, until, groupLimit: "rate" };
}

function slotsReason({ workers, workerCount, active }: Capacity): JobReason {
  const isKnown = workers.length === workerCount && workers.every(({ slots }) => slots);
  const slots = workers.reduce((sum, worker) => sum + (worker.slots ?? 0), 0);
  const who = counted(workerCount, "worker");
  if (isKnown && active >= slots) {
    const message = `All slots are busy: ${who} with ${counted(slots, "slot")}.`;
    return { kind: "busy", message };
  }
  const message = isKnown
    ? "A worker has a free slot, and takes the next job unless it is blocked or closing."
    : `The jobs wait for a free slot of ${who}, with ${counted(active, "job")} active.`;
  return { kind: "ready", message };
}

/** Explains a job that waits for `runAt`. `error` is set if it is backing off after that error. */
export function delayReason(
  runAt: number,
  failure?: { readonly attempt: number; readonly attemptsMax: number; readonly error: JobError },
): JobReason {
  const time = timeText(runAt);
  if (failure === undefined)
    return { kind: "scheduled", message: `It is delayed until ${time}.`, until: runAt };
  const { attempt, attemptsMax, error } = failure;
  const cause = `attempt ${attempt} of ${attemptsMax} failed with ${errorText(error)}`;
  return { kind: "backoff", message: `It is backing off until ${time}: ${cause}`, until: runAt };
}

/** Explains a delayed job whose time has come. Only workers notice that. */
export function overdueReason(runAt: number, capacity: Capacity): JobReason {
  const reason = capacityReason(capacity);
  return { ...reason, message: `It has been due since ${timeText(runAt)}. ${reason.message}` };
}

export function childrenReason(unfinished: number, step?: string): JobReason {
  const children = `${counted(unfinished, "child", "children")}`;
  const where = step === undefined ? "" : ` in step ${JSON.stringify(step)}`;
  return { kind: "children", message: `It is waiting for ${children}${where}.` };
}

export function failedReason(attempts: number, error: JobError | undefined): JobReason {
  const cause = error === undefined ? "." : ` with ${errorText(error)}`;
  return { kind: "failed", message: `It has failed after ${counted(attempts, "attempt")}${cause}` };
}

/** Adds to a reason how far the job has got with undoing its steps. */
export function withUndo(
  reason: JobReason,
  { state, error }: Pick<JobUndo, "state"> & { readonly error?: JobError | undefined },
): JobReason {
  const which = error?.step === undefined ? "An undo" : `Step ${JSON.stringify(error.step)}`;
  const text = {
    running: "It is undoing its steps.",
    done: "Its steps have been undone.",
    failed: error && `${which} has failed with ${errorText(error)} A retry continues the undoing.`,
  }[state];
  return { ...reason, message: `${reason.message} ${text}` };
}

/** Formats a rate limit like `5 jobs per 1 min`. */
export function rateText({ max, perMs }: { readonly max: number; readonly perMs: number }): string {
  const [unit, ms] = units.find(([, size]) => perMs % size === 0) ?? ["ms", 1];
  return `${counted(max, "job")} per ${perMs / ms} ${unit}`;
}

const units = [
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1_000],
] as const;

/** Formats a time like `2026-03-01 03:00:00 UTC`. */
export function timeText(ms: number): string {
  const date = new Date(ms);
  if (Number.isNaN(date.getTime())) return "an invalid time";
  return date
    .toISOString()
    .replace("T", " ")
    .replace(/\.\d+Z$/, " UTC");
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

const errorChars = 120;

/** Quotes the start of an error, and ends the sentence. */
function errorText({ name, message }: JobError): string {
  const chars = [...`${name}: ${message}`.slice(0, 2 * errorChars + 1)];
  const isLong = chars.length > errorChars;
  return `${JSON.stringify(chars.slice(0, errorChars).join("") + (isLong ? "…" : ""))}.`;
}

/** Explains an active job whose worker is no longer registered. */
export function lostWorkerReason(): JobReason {
  const message = "Its worker has gone. It stays active until another worker recovers it.";
  return { kind: "no-worker", message };
}

/** Explains a BullMQ parent, which by default keeps waiting for a child that has failed. */
export function failedChildReason(
  awaited: number,
  child: { readonly queue: string; readonly id: string },
): JobReason {
  const reason = childrenReason(awaited);
  const which = `Job ${JSON.stringify(child.id)} of queue ${JSON.stringify(child.queue)}`;
  return { ...reason, message: `${reason.message} ${which} has failed; retry or remove it.` };
}
