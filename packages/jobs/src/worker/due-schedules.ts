import { isFull } from "@d-engine/client/internal";
import { checkRoom, readRoom } from "../store/add-jobs.js";
import { countWithin } from "../store/bulk.js";
import { changed, type Entry, parse, textOf } from "../store/job-record.js";
import type { QueueChange } from "../store/queue-change.js";
import type { QueueStore } from "../store/queue-store.js";
import { scheduleTimes } from "../store/schedule-times.js";
import { readSchedules, type ScheduleRecord, writeSchedule } from "../store/schedules.js";
import type { DueIndex, DueRound } from "./due-chore.js";
import { dueIndex } from "./due-indexes.js";

/** A schedule that has skipped times, and the latest of them. */
export interface Missed {
  readonly id: string;
  readonly at: number;
}

/** The most data that one transaction copies into jobs. */
const dataBytesMax = 1_048_576;

/** Adds the jobs of the schedules that are due (rule: schedule-once). */
export function dueSchedules(store: QueueStore, onMissed: (missed: Missed[]) => void): DueIndex {
  return dueIndex(store, "schedule", async (round) => {
    const add = (countMax: number) =>
      round.commit("change", (change) => addDueJobs(change, round, countMax));
    // Removing completed jobs may make room for one job at least.
    const missed = await add(Number.POSITIVE_INFINITY).catch((error: unknown) =>
      isFull(error) ? add(1) : Promise.reject(error),
    );
    if (missed?.length) onMissed(missed);
  });
}

async function addDueJobs(change: QueueChange, round: DueRound, countMax: number) {
  const { store, draft } = change;
  const [{ entries }, room] = await Promise.all([round.read(), readRoom(change)]);
  const all = entries.map(({ value }) => parse<Entry>(value));
  const count = Math.min(countMax, Math.max(1, room), countWithin(all, dataBytesMax));
  const ids = all.slice(0, count).map(({ id }) => id);
  const missed: Missed[] = [];
  change.mayEvict = true;
  for (const [at, stored] of (await readSchedules(store, ids)).entries()) {
    const [id, { key, modRevision }] = [ids[at]!, entries[at]!];
    draft.require({ key, modRevision });
    draft.delete(key);
    if (stored?.record.nextAt === undefined || stored.record.nextAt > round.now) continue;
    const { record, data } = stored;
    const { jobAt, ...times } = timesOf(record, round);
    let after: ScheduleRecord = { ...record, ...times };
    if (jobAt !== undefined) {
      if (room <= 0) await checkRoom(change, 1);
      const job = changed(record.job, { addedAt: store.now(), schedule: { id, at: jobAt } });
      after = { ...after, lastAt: jobAt, lastJobId: change.insert(undefined, job, textOf(data)) };
    }
    if (record.missed === "skip" && after.missedAt !== record.missedAt)
      missed.push({ id, at: after.missedAt! });
    writeSchedule(change, id, record, after);
  }
  return missed;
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
