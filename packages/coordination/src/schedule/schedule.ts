import {
  declareCall,
  isBoolean,
  isFunction,
  isNumber,
  isOneOf,
  isOptions,
  isSignal,
  isText,
} from "@d-engine/client/internal";
import { checkTimeout } from "@d-engine/core";
import type { CoordinationClient } from "../coordination-client.js";
import { positive } from "../map/map-options.js";
import { leasePoolOf } from "../ownership/shared-lease-pool.js";
import { recipeChecks } from "../recipe-checks.js";
import { recipePrefix } from "../recipe-keys.js";
import { portsOf } from "../recipe-ports.js";
import { cronTimes } from "./cron-times.js";
import { RunReports } from "./run-reports.js";
import type { ScheduledRun } from "./scheduled-run.js";
import { type Schedule, Scheduler } from "./scheduler.js";

/** Options for `schedule`. */
export interface ScheduleOptions {
  /**
   * What to do when no process was available at a scheduled time, or the process died mid-run.
   * `run` catches up with a single run as soon as possible; if several were missed, only the latest
   * one runs. `skip` drops the missed run.
   * @defaultValue "skip"
   */
  readonly missed?: "run" | "skip";
  /**
   * How late a run may start, in milliseconds, before it counts as missed.
   * @defaultValue 60000
   */
  readonly graceMs?: number;
  /**
   * The time zone of the expression, for example `Europe/Berlin`.
   * @defaultValue "UTC", because a cluster's machines can be in different time zones
   */
  readonly timezone?: string;
  /**
   * How long after a process dies its run is considered over, in milliseconds (1,000 to
   * 86,400,000).
   * @defaultValue 10000
   */
  readonly ttlMs?: number;
  /**
   * Maximum duration of a run, in milliseconds. After that, the run's signal aborts, and ten
   * seconds later other processes may start the next run even if this one continues. With
   * `Infinity`, a run that never finishes blocks the schedule across the whole cluster.
   * @defaultValue 86400000
   */
  readonly timeoutMs?: number;
  /**
   * Called when the work rejects, when a run exceeds `timeoutMs` or delays the next run by more
   * than `graceMs` (`WAIT_TIMEOUT`), when the node has no capacity for the schedule's watch
   * (`RATE_LIMITED`), and when a cluster error stops the schedule.
   * @defaultValue emits a process warning with the schedule's name, at most once a minute
   */
  readonly onError?: (error: unknown) => void;
  /**
   * Called when a run is skipped because no process was available at its scheduled time. Only the
   * process that notices the miss calls it.
   * @defaultValue calls `onError` with `WAIT_TIMEOUT`, or emits a process warning if there is no
   *   `onError`
   */
  readonly onMissed?: (at: Date) => void;
  /** Closes the schedule when aborted, like `close`. */
  readonly signal?: AbortSignal;
  /**
   * Whether to close other schedules with this name in this process, such as the one that a
   * development server left running when it reloaded the module.
   * @defaultValue false, which warns about such schedules
   */
  readonly replace?: boolean;
}

const checkSchedule = declareCall("schedule", {
  ...recipeChecks,
  cron: isText,
  work: isFunction,
  options: isOptions<ScheduleOptions>({
    missed: isOneOf("run", "skip"),
    graceMs: isNumber,
    timezone: isText,
    ttlMs: isNumber,
    timeoutMs: isNumber,
    onError: isFunction,
    onMissed: isFunction,
    signal: isSignal,
    replace: isBoolean,
  }),
});

/**
 * Runs `work` on a cron schedule, by default at most once per scheduled time across the whole
 * cluster. Call it in every process that can do the work; each run goes to the first process that
 * claims it. A run that comes due waits for the current one, unless that has exceeded `timeoutMs`.
 * A new schedule starts at its next scheduled time.
 *
 * With `missed: "skip"`, each run starts at most once. With `missed: "run"`, a run is restarted
 * until `work` resolves or rejects in some process. Each process uses its own clock, so a process
 * with a fast clock runs early, and that run is not repeated at the correct time. If you change the
 * expression or time zone, the new times apply from the first call that uses them.
 *
 * `run.signal` aborts before another process can start the next run (see `Held` for the
 * exceptions). Send `run.token` to other systems so that they can reject stale runs.
 *
 * Closing the schedule or its engine aborts the signal and waits for the run. The run counts as
 * finished unless the work saw the abort, or was waiting on the signal when it came.
 *
 * @example
 * await using nightly = schedule(client, "cleanup", "0 3 * * *", async ({ signal, token }) => {
 *   await cleanUp({ signal, fencingToken: token });
 * }, { timezone: "Europe/Berlin", missed: "run" });
 * @throws EngineError `INVALID_REQUEST` if the name, expression, time zone or a numeric option is
 *   invalid
 */
export function schedule(
  client: CoordinationClient,
  name: string,
  cron: string,
  work: (run: ScheduledRun) => Promise<unknown> | unknown,
  options: ScheduleOptions = {},
): Schedule {
  checkSchedule({ client, name, cron, work, options });
  const { missed = "skip", ttlMs, onError, onMissed, signal } = options;
  const timezone = options.timezone ?? "UTC";
  const ports = portsOf(client);
  const what = `schedule ${JSON.stringify(name)}`;
  return new Scheduler({
    ports,
    ownerships: leasePoolOf(client, ttlMs),
    prefix: recipePrefix("schedule", name),
    what,
    times: cronTimes(cron, timezone, (why) => {
      process.emitWarning(`${what} (${cron}): ${why}`, { code: "D_ENGINE_SCHEDULE" });
    }),
    plan: `${timezone} ${cron}`,
    missed,
    graceMs: positive("graceMs", options.graceMs, graceMsDefault),
    timeoutMs: checkTimeout(options.timeoutMs ?? timeoutMsDefault),
    work,
    reports: new RunReports({ clock: ports.clock, what, onError, onMissed }),
    signal,
    replace: options.replace ?? false,
  });
}

const graceMsDefault = 60_000;
const timeoutMsDefault = 24 * 3_600_000;
