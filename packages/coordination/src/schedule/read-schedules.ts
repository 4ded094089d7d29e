import { isEngineError } from "@d-engine/core";
import { type ProcessInfo, processOf } from "../ownership/process-label.js";
import { recipesRoot } from "../recipe-keys.js";
import { type CronTimes, cronTimes } from "./cron-times.js";
import { nextOpen } from "./decide.js";
import { decodeRecord, type ScheduleRecord } from "./schedule-record.js";

/** Key prefix of all schedules. */
export const schedulesRoot = `${recipesRoot}schedule/`;

/** The status of a schedule, for display. */
export interface ScheduleStanding {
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
  /** Scheduled time of the last run, in milliseconds since the epoch. */
  readonly latestMs: number | undefined;
  /** The most recent scheduled time that was skipped. */
  readonly leftOutMs: number | undefined;
  readonly nextMs: number | undefined;
}

interface Pair {
  readonly key: string;
  readonly value: Uint8Array;
  readonly modRevision: number;
}

/** Parses the keys under `schedulesRoot`, ignoring any that no schedule can have. */
export function readSchedules(pairs: readonly Pair[], nowMs: number): ScheduleStanding[] {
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
  latestMs: undefined,
  leftOutMs: undefined,
  nextMs: undefined,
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
  { plan, runs, slotMs, isDone, outcome, leftOut }: ScheduleRecord,
  isRunning: boolean,
  nowMs: number,
): ScheduleStanding {
  const [, timezone, cron] = /^(\S+) (.+)$/s.exec(plan ?? "") ?? [];
  const times: CronTimes | undefined = cron && timezone ? cronTimes(cron, timezone) : undefined;
  const hasRun = runs.length > 0;
  const ended = isDone ? (outcome ?? "done") : "stopped";
  return {
    name,
    cron,
    timezone,
    state: isRunning ? "running" : hasRun ? ended : "never",
    latestMs: hasRun ? slotMs : undefined,
    leftOutMs:
      hasRun && leftOut !== undefined && leftOut.slotMs > slotMs ? leftOut.slotMs : undefined,
    nextMs: times && nextOpen(runs, times, nowMs),
  };
}
