import { isDeepStrictEqual } from "node:util";
import { type Evidence, nameOf, PATIENCE_MS, timeOf } from "./evidence.ts";
import type { Call, Period } from "./journal.ts";
import { cronOf } from "./operator.ts";
import type { ScheduleChange } from "./tenant-plan.ts";
import { isFinished, type Moment, type StoredJob, type StoredSchedule } from "./timeline.ts";

/** A period in which a schedule exists, is not paused, and keeps its expression. */
interface Era {
  readonly everyMs: number;
  readonly revision: number;
  /** The change that began it was made between these times. */
  readonly earliestAt: number;
  readonly latestAt: number;
  /** When the change that ended it was made, at the earliest and at the latest. */
  end?: { readonly earliestAt: number; readonly latestAt: number; readonly isReplaced: boolean };
}

/** A worker whose add was refused tries again within this time. */
const retryMsMax = 5_000;

/** Checks that each due time gets one job, unless it was missed, and that no other time gets any. */
export function checkSchedules(evidence: Evidence): void {
  const { moments, journal, judge } = evidence;
  const ids = new Set(journal.scheduleCalls.flatMap(({ subject }) => subject.map(({ id }) => id)));
  const obstacles = obstaclesOf(evidence);
  for (const id of ids) {
    const own = moments.filter(({ scheduleIds }) => scheduleIds.includes(id));
    new ScheduleCheck(evidence, id, obstacles).check(own);
  }
  for (const run of journal.runs) {
    const { job } = evidence.claimOf(run);
    if (!isDeepStrictEqual(run.schedule, job.record.schedule))
      judge.report("schedules", `${nameOf(job)} sees the schedule ${JSON.stringify(run.schedule)}`);
  }
}

/** The periods in which no job can be added. They are `certain`, or else include the delay of a retry. */
function obstaclesOf(evidence: Evidence): { certain: Period[]; possible: Period[] } {
  const { journal } = evidence;
  const [full, unstaffed]: [Period[], Period[]] = [[], []];
  const extend = (periods: Period[], from: number, to: number): void => {
    const last = periods.at(-1);
    if (last?.to === from) last.to = to;
    else periods.push({ from, to });
  };
  let last: { at: number; isFull: boolean; hasWorker: boolean } | undefined;
  for (const { state, at } of evidence.samples()) {
    const hasWorker = evidence.hasWorker(at);
    if (last?.isFull) extend(full, last.at, at);
    if (last && !(last.hasWorker && hasWorker)) extend(unstaffed, last.at, at);
    const open = [...state.jobs.values()].filter((job) => !isFinished(job)).length;
    last = { at, hasWorker, isFull: open >= state.config.jobsMax };
  }
  const refused = [...full, ...journal.fillings].map(({ from, to }) => {
    return { from, to: to + Math.min(retryMsMax, 2 * (to - from)) };
  });
  const lives = journal.workers.map(({ site, openedAt, closedAt }) => {
    return { from: openedAt, to: Math.min(closedAt, site.endedAt) };
  });
  const gaps = [0, ...lives.map(({ to }) => to)]
    .filter((from) => !lives.some((life) => life.from <= from && from < life.to))
    .map((from) => {
      return { from, to: Math.min(...lives.map((life) => life.from).filter((at) => at > from)) };
    });
  return { certain: gaps, possible: [...unstaffed, ...refused] };
}

class ScheduleCheck {
  readonly #evidence: Evidence;
  readonly #id: string;
  readonly #obstacles: ReturnType<typeof obstaclesOf>;
  readonly #eras: Era[] = [];
  /** The calls that have not been matched with a change yet. */
  readonly #calls: Set<Call<readonly ScheduleChange[]>>;
  /** The commits that have added a job or noted a miss, by the time for which they did. */
  readonly #settled = new Map<number, { moment: Moment; hasJob: boolean }>();

  constructor(evidence: Evidence, id: string, obstacles: ReturnType<typeof obstaclesOf>) {
    this.#evidence = evidence;
    this.#id = id;
    this.#obstacles = obstacles;
    this.#calls = new Set(
      evidence.journal.scheduleCalls.filter(
        ({ subject, end }) => end?.outcome !== "rejected" && subject.some((one) => one.id === id),
      ),
    );
  }

  /** `moments` are the commits that have written the schedule. */
  check(moments: readonly Moment[]): void {
    for (const moment of this.#evidence.moments) {
      const before = moment.before.schedules.get(this.#id);
      const jobs = moment.jobs.flatMap(({ before: was, after: job }) =>
        !was && job?.record.schedule?.id === this.#id ? [job] : [],
      );
      for (const job of jobs) this.#checkJob(moment, job, before);
      if (!moments.includes(moment)) continue;
      const after = moment.after.schedules.get(this.#id);
      const hasMissed = before && after?.missedAt && after.missedAt !== before.missedAt;
      if (hasMissed) this.#checkMiss(moment, after.missedAt!, before);
      if (!hasMissed && jobs.length === 0) this.#checkChange(moment, before, after);
    }
    for (const era of this.#eras) this.#checkTimes(era);
    this.#checkIdleCalls();
  }

  #report(message: string): void {
    this.#evidence.judge.report("schedules", `schedule ${this.#id} ${message}`);
  }

  /** Finds the call that has made a change, and begins or ends an era. */
  #checkChange(moment: Moment, before?: StoredSchedule, after?: StoredSchedule): void {
    const fitting = [...this.#calls].filter(({ subject, sentAt }) => {
      const effect = effectOf(subject, this.#id, before);
      const isExpected = isDeepStrictEqual(effect.after, termsOf(after));
      return sentAt <= moment.at && isExpected && effect.hasChanged;
    });
    // A call that had no effect could fit too, long after its end.
    const { journal } = this.#evidence;
    const calls = fitting.filter(({ end }) => {
      return end?.outcome !== "done" || journal.calmMs(end.at, moment.at) < 500;
    });
    if (calls.length === 0)
      return this.#report(`is written at revision ${moment.revision}, which no call explains`);
    if (calls.length === 1) this.#calls.delete(calls[0]!);
    const restarts = calls.some(({ subject }) => effectOf(subject, this.#id, before).restarts);
    if (!restarts) return;
    const when = { earliestAt: calls[0]!.sentAt, latestAt: moment.at };
    const last = this.#eras.at(-1);
    const isActive = after !== undefined && !after.isPaused;
    if (last !== undefined) last.end ??= { ...when, isReplaced: isActive };
    if (!isActive) return;
    const everyMs = 1_000 * Number.parseInt(after.cron.slice(2), 10);
    this.#eras.push({ ...when, everyMs, revision: moment.revision });
  }

  /** Checks that each acknowledged call without a change of its own has found nothing to change. */
  #checkIdleCalls(): void {
    const { moments } = this.#evidence;
    for (const { subject, sentAt, end } of this.#calls) {
      if (end?.outcome !== "done") continue;
      const from = moments.findLastIndex(({ at }) => at < sentAt);
      const to = moments.findIndex(({ at }) => this.#evidence.journal.calmMs(end.at, at) > 500);
      const isHarmless = moments.slice(from + 1, to < 0 ? undefined : to + 1).some((moment) => {
        const [before, after] = [moment.before, moment.after].map(({ schedules }) =>
          schedules.get(this.#id),
        );
        const effect = effectOf(subject, this.#id, before).after;
        return [before, after].some((one) => isDeepStrictEqual(effect, termsOf(one)));
      });
      if (!isHarmless) this.#report(`has lost the change of ${timeOf(sentAt)}`);
    }
  }

  /** Whether a time belongs to the current era, or had come when an earlier one was replaced. */
  #isDue(time: number): boolean {
    for (const { everyMs, earliestAt, end } of this.#eras.toReversed()) {
      if (end !== undefined && !end.isReplaced) return false;
      if (time % everyMs === 0 && time >= earliestAt && time <= (end?.latestAt ?? time))
        return true;
    }
    return false;
  }

  /** Returns the first time after `time` that may belong to the current era. */
  #earliestAfter(time: number): number {
    const { everyMs, earliestAt } = this.#eras.at(-1)!;
    return (Math.floor(Math.max(time, earliestAt - 1) / everyMs) + 1) * everyMs;
  }

  #checkJob(moment: Moment, job: StoredJob, schedule: StoredSchedule | undefined): void {
    const { at: time } = job.record.schedule!;
    const what = `adds ${nameOf(job)} for ${timeOf(time)} at revision ${moment.revision}`;
    this.#evidence.judge.count("scheduled jobs");
    if (this.#settled.has(time)) this.#report(`${what}, which it has dealt with before`);
    this.#settled.set(time, { moment, hasJob: true });
    if (schedule === undefined || !this.#isDue(time) || time > moment.at)
      return this.#report(`${what}, which is not due`);
    if (job.script.name !== schedule.name) this.#report(`${what}, with outdated data`);
    const gap = this.#obstacles.certain.find(({ from, to }) => from <= time && time < to);
    if (gap === undefined || gap.to <= time + schedule.graceMs + 1) return;
    if (schedule.missed === "skip") return this.#report(`${what}, which it has missed`);
    this.#evidence.judge.count("missed times that ran");
    const { everyMs, latestAt } = this.#eras.at(-1)!;
    const next = (Math.floor(Math.max(time, latestAt) / everyMs) + 1) * everyMs;
    if (next < gap.to) this.#report(`${what}, although a later time has come`);
  }

  #checkMiss(moment: Moment, time: number, { graceMs, missed }: StoredSchedule): void {
    const what = `misses ${timeOf(time)} at revision ${moment.revision}`;
    this.#evidence.judge.count("missed times");
    if (this.#settled.has(time)) this.#report(`${what}, which it has dealt with before`);
    else this.#settled.set(time, { moment, hasJob: false });
    if (!this.#isDue(time) || moment.at <= time + graceMs) this.#report(`${what}, too early`);
    else if (missed === "run" && this.#earliestAfter(time) > moment.at)
      this.#report(`${what}, although no later time is due`);
  }

  /** Checks each time that is certain to belong to an era. */
  #checkTimes({ everyMs, latestAt, end, revision }: Era): void {
    const { journal, moments } = this.#evidence;
    const to = end?.earliestAt ?? moments.at(-1)!.at;
    const ableMs = (from: number, until: number) =>
      journal.calmMs(from, until, this.#obstacles.possible);
    const settled = [...this.#settled].filter(([, { moment }]) => moment.revision > revision);
    for (let time = (Math.floor(latestAt / everyMs) + 1) * everyMs; time < to; time += everyMs) {
      const [dealtWith, how] = settled.find(([at]) => at >= time) ?? [];
      const what = `has no job for ${timeOf(time)}`;
      const until = Math.min(to, how?.moment.at ?? to);
      if (ableMs(time, until) > PATIENCE_MS) this.#report(`${what} by ${timeOf(until)}`);
      if (how === undefined || (dealtWith === time && how.hasJob)) continue;
      // A change drops the times that no worker has noticed yet.
      if (how.moment.at >= to) continue;
      const { graceMs, missed } = how.moment.before.schedules.get(this.#id)!;
      if (how.hasJob && missed === "skip") this.#report(`${what}, and does not say so`);
      const spanMs = Math.max(graceMs, PATIENCE_MS);
      const couldNotice = ableMs(time + graceMs - spanMs, time + graceMs) >= spanMs;
      if (how.moment.at <= time + graceMs || couldNotice) this.#report(`${what}, without a reason`);
    }
  }
}

type Terms = Pick<StoredSchedule, "cron" | "timezone" | "missed" | "graceMs" | "name"> & {
  readonly isPaused: boolean;
};

function termsOf(schedule: StoredSchedule | undefined): Terms | undefined {
  if (schedule === undefined) return undefined;
  const { cron, timezone, missed, graceMs, name, isPaused = false } = schedule;
  return { cron, timezone, missed, graceMs, name, isPaused };
}

/** The model of the calls. A schedule `restarts` if its times then count from the change. */
function effectOf(changes: readonly ScheduleChange[], id: string, stored?: StoredSchedule) {
  let after = termsOf(stored);
  let [hasChanged, restarts] = [false, false];
  for (const change of changes.filter((one) => one.id === id)) {
    const before = after;
    if (change.kind === "schedule") {
      const { timezone, missed, graceMs, job } = change.schedule;
      const [cron, isPaused] = [cronOf(change.schedule), before?.isPaused ?? false];
      after = { cron, timezone, missed, graceMs, name: job.script.name, isPaused };
    } else if (change.kind === "removeSchedule") after = undefined;
    else after = before && { ...before, isPaused: change.kind === "pauseSchedule" };
    hasChanged ||= !isDeepStrictEqual(before, after);
    restarts ||= (["cron", "timezone", "isPaused"] as const).some(
      (field) => before?.[field] !== after?.[field],
    );
  }
  return { after, hasChanged, restarts };
}
