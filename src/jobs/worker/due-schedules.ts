import { textOf } from "../../base/text.ts";
import { queueFull, readRoom } from "../store/add-jobs.ts";
import { countWithin } from "../store/bulk.ts";
import { dueKey } from "../store/due-keys.ts";
import { changed, type Entry, parse } from "../store/job-record.ts";
import type { QueueChange } from "../store/queue-change.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { scheduleTimes } from "../store/schedule-times.ts";
import {
  dataOf,
  readSchedules,
  type ScheduleRecord,
  type StoredSchedule,
  writeSchedule,
} from "../store/schedules.ts";
import type { DueIndex, DueRound } from "./due-chore.ts";
import { dueIndex } from "./due-indexes.ts";
import { ifFull } from "./reserve-policy.ts";

/** What the worker reports after a round. */
export interface ScheduleTrouble {
  /** The schedules that have skipped times, and the latest of those. */
  readonly missed: { readonly id: string; readonly at: number }[];
  /** The schedules that were paused because this worker cannot use them. */
  readonly paused: { readonly id: string; readonly error: unknown }[];
}

/** The most data that one transaction copies into jobs. */
const dataBytesMax = 1_048_576;

/** Adds the jobs of the schedules that are due (rule: schedule-once). */
export function dueSchedules(
  store: QueueStore,
  onTrouble: (trouble: ScheduleTrouble) => void,
): DueIndex {
  return dueIndex(store, "schedule", async (round) => {
    const add = (countMax: number) =>
      round.commit("change", (change) => addDueJobs(change, round, countMax));
    // Removing completed jobs may make room for one job at least.
    const trouble = await add(Number.POSITIVE_INFINITY).catch(ifFull(() => add(1)));
    if (trouble !== undefined) onTrouble(trouble);
  });
}

async function addDueJobs(change: QueueChange, round: DueRound, countMax: number) {
  const { store, draft } = change;
  const [{ entries }, room] = await Promise.all([round.read(), readRoom(change)]);
  const all = entries.map(({ value }) => parse<Entry>(value));
  const count = Math.min(countMax, Math.max(1, room), countWithin(all, dataBytesMax));
  const ids = all.slice(0, count).map(({ id }) => id);
  const trouble: ScheduleTrouble = { missed: [], paused: [] };
  change.mayEvict = true;
  for (const [at, stored] of (await readSchedules(store, ids)).entries()) {
    const [id, { key, modRevision }] = [ids[at]!, entries[at]!];
    draft.require({ key, modRevision });
    draft.delete(key);
    const time = stored?.record.nextAt;
    if (time === undefined || key !== dueKey(store.keys, "schedule", { time, name: id })) continue;
    writeSchedule(change, id, stored!.record, advance(change, id, stored!, round, trouble));
  }
  if (change.added.size > Math.max(0, room)) throw queueFull(change, room, change.added.size);
  return trouble;
}

/** Adds the job that is due, if any, and returns the schedule as it is after that. */
function advance(
  change: QueueChange,
  id: string,
  stored: StoredSchedule,
  round: DueRound,
  trouble: ScheduleTrouble,
): ScheduleRecord {
  const { record } = stored;
  let decided: ReturnType<typeof timesOf> & { readonly json: string };
  try {
    decided = { ...timesOf(record, round), json: textOf(dataOf(id, stored)) };
  } catch (error) {
    // This machine may not know the time zone. The schedule must not hold up those after it.
    trouble.paused.push({ id, error });
    return { ...record, isPaused: true, nextAt: undefined };
  }
  const { jobAt, nextAt, missedAt, json } = decided;
  if (record.missed === "skip" && missedAt !== record.missedAt)
    trouble.missed.push({ id, at: missedAt! });
  if (jobAt === undefined) return { ...record, nextAt, missedAt };
  const job = changed(record.job, { addedAt: change.store.now(), schedule: { id, at: jobAt } });
  return { ...record, nextAt, lastAt: jobAt, lastJobId: change.insert(undefined, job, json) };
}

/**
 * Decides which time gets a job now, and which comes next. Lateness counts until the worker noticed the due
 * schedules, so that none is missed because many others were due before it.
 */
function timesOf(record: ScheduleRecord, { now, noticedAt }: DueRound) {
  const { nextAt: dueAt = 0, since, graceMs, missed, missedAt } = record;
  const times = scheduleTimes(record);
  const firstOnTime = Math.ceil(noticedAt - graceMs);
  if (dueAt >= firstOnTime)
    return { jobAt: dueAt, nextAt: times.next(Math.max(dueAt, since)), missedAt };
  const latest = times.latest(firstOnTime - 1) ?? dueAt;
  // The expression may have changed after `dueAt`.
  const lastMissed = latest > since ? latest : dueAt;
  const nextAt = times.next(Math.max(firstOnTime - 1, since));
  return missed === "run" && (nextAt === undefined || nextAt > now)
    ? { jobAt: lastMissed, nextAt, missedAt }
    : { jobAt: undefined, nextAt, missedAt: lastMissed };
}
