/*
 * A stored schedule has three keys (rule: schedule-once):
 *
 *   schedule/ID            the `ScheduleRecord`
 *   template/ID            the data of its jobs
 *   due/schedule/TIME+ID   its next time, unless it is paused
 *
 * Every change rewrites the last of them, so a worker that adds a job needs a condition only on that key.
 */

import { EngineError } from "../../base/errors.ts";
import { textOf } from "../../base/text.ts";
import type { JobOptions } from "../api/job-types.ts";
import type {
  JobSchedule,
  JobScheduleOptions,
  SchedulePage,
  SchedulesOptions,
} from "../api/schedule-types.ts";
import { countWithin } from "./bulk.ts";
import { dueKey, putDue } from "./due-keys.ts";
import { type JobRecord, NEVER, parse } from "./job-record.ts";
import { type AddRules, type PreparedJob, prepareJob } from "./prepare-job.ts";
import type { QueueChange } from "./queue-change.ts";
import { spanOf } from "./queue-keys.ts";
import type { QueueStore } from "./queue-store.ts";
import { PAGE_BYTES_MAX } from "./read-jobs.ts";
import { scheduleTimes } from "./schedule-times.ts";

/** The part of a schedule that `queue.schedule` sets. */
export interface SchedulePlan {
  readonly cron: string;
  readonly timezone: string;
  readonly missed: "run" | "skip";
  readonly graceMs: number;
}

export interface ScheduleRecord extends SchedulePlan {
  /** The record of its jobs. */
  readonly job: JobRecord;
  /** When the expression began to apply. Its earlier times are not due. */
  readonly since: number;
  readonly isPaused?: true | undefined;
  readonly nextAt?: number | undefined;
  readonly lastAt?: number | undefined;
  readonly lastJobId?: string | undefined;
  readonly missedAt?: number | undefined;
}

export interface StoredSchedule {
  readonly record: ScheduleRecord;
  /** `undefined` if someone has deleted the key. */
  readonly data: Uint8Array | undefined;
}

const graceMsDefault = 60_000;

/**
 * Turns the arguments of `queue.schedule` into a plan and a job. The types of the options are already checked.
 *
 * @throws EngineError `INVALID_REQUEST`
 */
export function planOf(
  id: string,
  cron: string,
  data: unknown,
  options: JobScheduleOptions,
  rules: AddRules,
): { plan: SchedulePlan; job: PreparedJob } {
  const { timezone, missed, graceMs, priority, group, attempts, backoff, timeoutMs } = options;
  const plan = {
    cron,
    timezone: timezone ?? "UTC",
    missed: missed ?? "skip",
    // JSON has no Infinity.
    graceMs: Math.min(graceMs ?? graceMsDefault, NEVER),
  };
  scheduleTimes(plan, (why) => {
    const message = `schedule ${JSON.stringify(id)} (${cron}): ${why}`;
    process.emitWarning(message, { code: "D_ENGINE_SCHEDULE" });
  });
  const ofJob = { priority, group, attempts, backoff, timeoutMs, delayMs: 0 } as JobOptions;
  return { plan, job: prepareJob(data, ofJob, rules, { where: "schedule", now: 0 }) };
}

/** Stores a schedule. One that exists keeps its pause, and its place among its times. */
export async function putSchedule(
  change: QueueChange,
  id: string,
  plan: SchedulePlan,
  { record, json }: PreparedJob,
): Promise<JobSchedule> {
  const { store, draft } = change;
  const [before, data] = await Promise.all([
    change.value<ScheduleRecord>(store.keys.schedule(id)),
    change.value(store.keys.template(id)),
  ]);
  const now = store.now();
  const job = { ...record, trace: undefined };
  let after: ScheduleRecord = { since: now, ...before, ...plan, job };
  if (before?.cron !== plan.cron || before.timezone !== plan.timezone) {
    // A time that has come already still gets its job.
    const isDue = before?.nextAt !== undefined && before.nextAt <= now;
    after = isDue ? { ...after, since: now } : restarted(after, now);
  }
  const isNewData = JSON.stringify(data) !== json;
  if (isNewData) draft.put(store.keys.template(id), json);
  // Programs store their schedules at every start.
  if (isNewData || JSON.stringify(after) !== JSON.stringify(before))
    writeSchedule(change, id, before, after);
  change.mayEvict = true;
  return infoOf(id, after, JSON.parse(json));
}

/** Resolves to false if there is no such schedule. */
export async function pauseSchedule(
  change: QueueChange,
  id: string,
  isPaused: true | undefined,
): Promise<boolean> {
  const { store } = change;
  const before = await change.value<ScheduleRecord>(store.keys.schedule(id));
  if (before !== undefined && before.isPaused !== isPaused)
    writeSchedule(change, id, before, restarted({ ...before, isPaused }, store.now()));
  return before !== undefined;
}

/** Resolves to false if there is no such schedule. */
export async function removeSchedule(change: QueueChange, id: string): Promise<boolean> {
  const { store, draft } = change;
  const before = await change.value<ScheduleRecord>(store.keys.schedule(id));
  if (before === undefined) return false;
  writeSchedule(change, id, before, undefined);
  draft.delete(store.keys.template(id));
  return true;
}

export function writeSchedule(
  { store: { keys }, draft }: QueueChange,
  id: string,
  before: ScheduleRecord | undefined,
  after: ScheduleRecord | undefined,
): void {
  if (before?.nextAt !== undefined)
    draft.delete(dueKey(keys, "schedule", { time: before.nextAt, name: id }));
  draft.set(keys.schedule(id), after && JSON.stringify(after));
  if (after?.nextAt === undefined) return;
  const value = { id, bytes: after.job.bytes };
  putDue(draft, keys, "schedule", { time: after.nextAt, name: id, value });
}

/** This clock may be behind that of the worker which has added the last job. */
function restarted(record: ScheduleRecord, now: number): ScheduleRecord {
  const since = Math.max(now, record.lastAt ?? 0);
  const nextAt = record.isPaused ? undefined : scheduleTimes(record).next(since);
  return { ...record, since, nextAt };
}

export async function readSchedule(
  store: QueueStore,
  id: string,
  options?: SchedulesOptions,
): Promise<JobSchedule | undefined> {
  return (await readWhole(store, [id], options))[0];
}

/** Lists schedules in the order of their ids' bytes. */
export async function listSchedules(
  store: QueueStore,
  { limit, after, ...bounds }: SchedulesOptions,
): Promise<SchedulePage> {
  const prefix = store.keys.schedule("");
  const span = { ...spanOf(prefix), ...(after && { start: `${prefix}${after}\u0000` }) };
  const { entries, count } = await store.read(span, { ...bounds, limit: limit ?? 100 });
  const found = entries.map(({ key, value }) => {
    return { id: textOf(key).slice(prefix.length), bytes: parse<ScheduleRecord>(value).job.bytes };
  });
  const ids = found.slice(0, countWithin(found, PAGE_BYTES_MAX)).map(({ id }) => id);
  const schedules = await readWhole(store, ids, bounds);
  return { schedules, next: ids.length < count ? ids.at(-1) : undefined };
}

/** Leaves out the schedules that do not exist. */
async function readWhole(
  store: QueueStore,
  ids: readonly string[],
  options: SchedulesOptions | undefined,
): Promise<JobSchedule[]> {
  return (await readSchedules(store, ids, options)).flatMap((stored, at) =>
    stored === undefined ? [] : infoOf(ids[at]!, stored.record, parse(dataOf(ids[at]!, stored))),
  );
}

/** Reads schedules and their data at one revision. */
export async function readSchedules(
  store: QueueChange["store"],
  ids: readonly string[],
  options?: SchedulesOptions,
): Promise<(StoredSchedule | undefined)[]> {
  if (ids.length === 0) return [];
  const keys = ids.flatMap((id) => [store.keys.schedule(id), store.keys.template(id)]);
  const values = await store.values(keys, options);
  return ids.map((_, at) => {
    const [record, data] = [values[2 * at], values[2 * at + 1]];
    return record && { record: parse<ScheduleRecord>(record), data };
  });
}

export function dataOf(id: string, { data }: StoredSchedule): Uint8Array {
  if (data !== undefined) return data;
  const message = `the data of schedule ${JSON.stringify(id)} is missing; store the schedule again, or remove it`;
  throw new EngineError("INVALID_RESPONSE", message, { outcome: "rejected" });
}

function infoOf(id: string, record: ScheduleRecord, data: unknown): JobSchedule {
  const { cron, timezone, missed, graceMs, nextAt, lastAt, lastJobId, missedAt, job } = record;
  return {
    ...{ id, cron, timezone, missed, graceMs, data, group: job.group, priority: job.priority },
    ...{ isPaused: record.isPaused === true, nextAt, lastAt, lastJobId, missedAt },
  };
}
