import type { JobsOptions, RepeatableOptions } from "bullmq";
import { refusals } from "../errors.ts";
import { numberOf } from "../numbers.ts";
import type { QueueKeys } from "../queue-keys.ts";
import { metaOf } from "../queue-meta.ts";
import type { Draft } from "../store/draft.ts";
import { create, fieldsOf } from "./add.ts";
import { nextId } from "./job-ids.ts";
import { stateOf } from "./job-record.ts";
import { iterationId, purge } from "./remove.ts";
import { StoredJob } from "./stored-job.ts";

/** A job scheduler: when its upcoming job is due, and the fields that BullMQ reads, as text. */
export interface SchedulerRecord {
  readonly next: number;
  readonly fields: Readonly<Partial<Record<string, string>>>;
}

/** The next job of a scheduler. BullMQ computes `millis` only for cron patterns. */
export interface Iteration {
  readonly schedulerId: string;
  readonly millis: number;
  readonly opts: JobsOptions & { readonly repeat?: { every?: number; offset?: number } };
  readonly now: number;
}

interface Interval {
  readonly every: number;
  readonly offset: number;
  readonly startDate: number;
}

/** How many later slots of an interval are tried if a job with the same id still exists. */
const slotsTriedMax = 32;

/** Returns the slot after `previous`, skipping those that have passed. */
function nextSlot({ every, offset, startDate }: Interval, now: number, previous?: number): number {
  const inThisPeriod = Math.floor(now / every) * every + offset;
  const upcoming = inThisPeriod > now ? inThisPeriod : inThisPeriod + every;
  if (previous !== undefined)
    return Math.floor(previous + every < now ? upcoming : previous + every);
  if (startDate) return Math.max(startDate, now);
  return offset > 0 ? Math.floor(upcoming) : now;
}

/** Whether an upsert removes this job. As in Redis, a paused queue keeps its waiting job. */
function isReplaceable({ draft, queue, record }: StoredJob): boolean {
  const state = stateOf(record);
  if (state === "waiting") return metaOf(draft, queue).paused === undefined;
  return state === "delayed" || state === "prioritized";
}

/** Creates or replaces a scheduler and its upcoming job. Returns that job's id and delay. */
export function upsertScheduler(
  draft: Draft,
  queue: QueueKeys,
  iteration: Iteration,
  template: { readonly repeat: RepeatableOptions; readonly data: string; readonly opts: string },
): [string, number] {
  const { schedulerId, now } = iteration;
  const { startDate, ...repeat } = template.repeat;
  const every = numberOf(repeat.every ?? 0);
  const key = queue.of("scheduler", schedulerId);
  const jobAt = (millis: number) => new StoredJob(draft, queue, iterationId(schedulerId, millis));
  const old = draft.get<SchedulerRecord>(key);
  const oldJob = old && jobAt(old.next);
  const isReplaced = oldJob !== undefined && isReplaceable(oldJob);
  if (isReplaced) purge(oldJob);
  let next = iteration.millis;
  const given = numberOf(repeat.offset ?? iteration.opts.repeat?.offset ?? 0);
  let offset = isReplaced ? repeat.offset : given;
  if (every) {
    const previous = Number(old?.fields.every) === every ? old?.next : undefined;
    const slot = nextSlot({ every, offset: given, startDate: Number(startDate) }, now, previous);
    next = isReplaced ? (previous ?? slot) : slot;
    if (!isReplaced) offset = Math.floor(given || slot % every);
    for (let tried = 0; jobAt(next).exists; tried++, next += every) {
      if (tried === slotsTriedMax) throw refusals.slotsTaken();
    }
  } else if (jobAt(next).exists) {
    if (!isReplaced) throw refusals.iterationExists();
    // Redis overwrites the earlier job with this id.
    purge(jobAt(next));
  }
  const { name, tz, limit, pattern, endDate } = repeat;
  const fields = textFields({
    ...{ name, tz, limit, pattern, startDate, endDate, every: every || undefined },
    offset: offset ?? old?.fields.offset,
    opts: template.opts === "{}" ? undefined : template.opts,
    data: template.data === "{}" ? undefined : template.data,
    ic: old?.fields.ic ?? 1,
  });
  return addIteration(jobAt(next), iteration, { next, fields });
}

/** Adds the job that follows `producerId`, if that is still the scheduler's upcoming job. */
export function advanceScheduler(
  draft: Draft,
  queue: QueueKeys,
  iteration: Iteration,
  producerId: string | undefined,
): string | null {
  const { schedulerId, opts, now } = iteration;
  const old = draft.get<SchedulerRecord>(queue.of("scheduler", schedulerId));
  if (old === undefined || producerId !== iterationId(schedulerId, old.next)) return null;
  const { fields } = old;
  const every = Number(fields.every ?? opts.repeat?.every ?? 0);
  const offset = Number(fields.offset ?? opts.repeat?.offset ?? 0);
  const next = every ? nextSlot({ every, offset, startDate: 0 }, now, old.next) : iteration.millis;
  const job = new StoredJob(draft, queue, iterationId(schedulerId, next));
  if (job.exists) {
    job.emit("duplicated");
    return null;
  }
  const ic = String(Number(fields.ic) + 1);
  return addIteration(job, iteration, { next, fields: { ...fields, ic } })[0];
}

/** Removes a scheduler, and its upcoming job if that is delayed. Returns whether it existed. */
export function removeScheduler(draft: Draft, queue: QueueKeys, schedulerId: string): boolean {
  const key = queue.of("scheduler", schedulerId);
  const scheduler = draft.get<SchedulerRecord>(key);
  if (scheduler === undefined) return false;
  draft.delete(key);
  const job = new StoredJob(draft, queue, iterationId(schedulerId, scheduler.next));
  if (job.record.index === "delayed") {
    job.erase();
    job.emit("removed", { prev: "delayed" });
  }
  return true;
}

function addIteration(
  job: StoredJob,
  { schedulerId, opts, now }: Iteration,
  scheduler: SchedulerRecord,
): [string, number] {
  const { draft, queue, id } = job;
  const { name = "", data = "{}" } = scheduler.fields;
  const delay = Math.max(0, scheduler.next - now);
  const fields = {
    ...fieldsOf(name, { ...opts, delay, jobId: id }, now),
    repeatJobKey: schedulerId,
  };
  draft.put(queue.of("scheduler", schedulerId), scheduler);
  nextId(draft, queue);
  create(job, { fields, data, lifo: Boolean(opts.lifo) });
  return [id, delay];
}

function textFields(values: Record<string, unknown>): Record<string, string> {
  const given = Object.entries(values).filter(([, value]) => value !== undefined && value !== null);
  return Object.fromEntries(given.map(([name, value]) => [name, String(value)]));
}
