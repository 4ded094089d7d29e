import { isEngineError } from "../../base/errors.ts";
import { type ProcessInfo, processOf } from "../ownership/process-label.ts";
import { recipesRoot } from "../recipe-keys.ts";
import { type CronTimes, cronTimes } from "./cron-times.ts";
import { nextOpen } from "./decide.ts";
import { decodeRecord, type ScheduleRecord } from "./schedule-record.ts";

/** Key prefix of all schedules. */
export const schedulesRoot = `${recipesRoot}schedule/`;

/** The default of `graceMs`. The record does not say which value the processes use. */
const missedAfterMs = 60_000;

/** The status of a schedule. Times are in Unix milliseconds. */
export interface ScheduleInfo {
  readonly name: string;
  /**
   * `undefined` until a process that records its cron expression has joined the schedule. Older
   * versions do not record it.
   */
  readonly cron: string | undefined;
  readonly timezone: string | undefined;
  /**
   * `stopped` means the process exited mid-run. `never` means nothing has run yet. `unreadable`
   * means the record is malformed, or has a cron expression or time zone that is unknown here.
   */
  readonly state: "running" | "done" | "failed" | "timed out" | "stopped" | "never" | "unreadable";
  /** Why the last finished run failed or timed out, or why the record is unreadable. */
  readonly error?: string;
  /** The process that is running the job, if it names itself. */
  readonly process?: ProcessInfo;
  /** The scheduled time of the last run, or its start if it was manual. */
  readonly lastAt: number | undefined;
  /** Whether `runScheduleNow` started the last run. */
  readonly isManual: boolean;
  /** The most recent scheduled time that a process has skipped since the last regular run. */
  readonly skippedAt: number | undefined;
  /**
   * The first scheduled time since the last run that is over a minute ago and has not run: no
   * process was up, or the last run is still going. Any later run clears it, also a manual one.
   */
  readonly missedAt: number | undefined;
  readonly nextAt: number | undefined;
}

interface Pair {
  readonly key: string;
  readonly value: Uint8Array;
  readonly modRevision: number;
}

/** Parses the keys under `schedulesRoot`, ignoring any that no schedule can have. */
export function readSchedules(pairs: readonly Pair[], nowMs: number): ScheduleInfo[] {
  const running = new Map(
    pairs.filter(({ key }) => key.endsWith("/run")).map((one) => [one.key, one.value]),
  );
  return pairs.flatMap((pair) => {
    const [, escaped] = /^([^/]+)\/record$/.exec(pair.key.slice(schedulesRoot.length)) ?? [];
    const name = escaped && nameOf(escaped);
    if (!name) return [];
    try {
      const record = decodeRecord(`schedule ${JSON.stringify(name)}`, pair);
      const runner = running.get(`${schedulesRoot}${escaped}/run`);
      const status = statusOf(name, record, runner !== undefined, nowMs);
      const process = runner && processOf(new TextDecoder().decode(runner));
      const { error } = record;
      return [{ ...status, ...(process && { process }), ...(error !== undefined && { error }) }];
    } catch (error) {
      if (!isEngineError(error)) throw error;
      return [{ name, ...unreadable, error: error.message }];
    }
  });
}

const unreadable = {
  state: "unreadable",
  cron: undefined,
  timezone: undefined,
  lastAt: undefined,
  isManual: false,
  skippedAt: undefined,
  missedAt: undefined,
  nextAt: undefined,
} as const;

function nameOf(escaped: string): string | undefined {
  try {
    return decodeURIComponent(escaped);
  } catch (error) {
    // Any client can write keys that look like ours.
    if (error instanceof URIError) return undefined;
    throw error;
  }
}

function statusOf(
  name: string,
  record: ScheduleRecord,
  isRunning: boolean,
  nowMs: number,
): ScheduleInfo {
  const { plan, runs, slotMs, isDone, outcome, leftOut, manual } = record;
  const [, timezone, cron] = /^(\S+) (.+)$/s.exec(plan ?? "") ?? [];
  const times: CronTimes | undefined = cron && timezone ? cronTimes(cron, timezone) : undefined;
  const hasRun = runs.length > 0;
  const last = manual ?? (hasRun ? { atMs: slotMs, isDone } : undefined);
  const ended = last?.isDone ? (outcome ?? "done") : "stopped";
  return {
    name,
    cron,
    timezone,
    state: isRunning ? "running" : last ? ended : "never",
    lastAt: last?.atMs,
    isManual: manual !== undefined,
    skippedAt:
      hasRun && leftOut !== undefined && leftOut.slotMs > slotMs ? leftOut.slotMs : undefined,
    missedAt: times && firstMissed(record, times, nowMs),
    nextAt: times && nextOpen(runs, times, nowMs),
  };
}

function firstMissed(
  { runs, slotMs, manual, plannedMs = 0 }: ScheduleRecord,
  times: CronTimes,
  nowMs: number,
): number | undefined {
  const settledMs = Math.max(slotMs, plannedMs, manual?.atMs ?? 0);
  const dueMs = settledMs < nowMs ? nextOpen(runs, times, settledMs) : undefined;
  return dueMs !== undefined && nowMs - dueMs > missedAfterMs ? dueMs : undefined;
}
