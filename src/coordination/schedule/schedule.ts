import { checkTimeout } from "../../base/check-timeout.ts";
import {
  isBoolean,
  isFunction,
  isNumber,
  isOneOf,
  isOptions,
  isSignal,
  isText,
} from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { inCleanContext } from "../../client/api/clean-context.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { PartHealth } from "../internal/part-health.ts";
import { positive } from "../map/map-options.ts";
import { checkLeaseTtl, leasePoolOf } from "../ownership/shared-lease-pool.ts";
import { gateOf } from "../promised/start-gate.ts";
import { absentClient } from "../promised/with-client.ts";
import { recipeChecks } from "../recipe-checks.ts";
import { recipePrefix } from "../recipe-keys.ts";
import { loggerOf, portsOf } from "../recipe-ports.ts";
import { cronTimes } from "./cron-times.ts";
import { EarlySchedule } from "./early-schedule.ts";
import { RunReports } from "./run-reports.ts";
import type { ScheduledRun } from "./scheduled-run.ts";
import { type Schedule, Scheduler } from "./scheduler.ts";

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
   * (`RATE_LIMITED`), when the client loses its access to the schedule's keys, and when a cluster
   * error stops the schedule. The engine's `logger` gets these errors too.
   * @defaultValue a process warning at most once a minute, unless the engine has a `logger`
   */
  readonly onError?: (error: unknown) => void;
  /**
   * Called when a run is skipped because no process was available at its scheduled time. Only the
   * process that notices the miss calls it.
   * @defaultValue reports a `WAIT_TIMEOUT` as described for `onError`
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
 * Runs `work` at the times of a cron expression, which are in UTC unless you set `timezone`. Call
 * it with the same `name` in every process that can do the work. Each run happens in only one of
 * those processes. A new schedule first runs at its next scheduled time.
 *
 * A run is missed if no process is up at its time. By default, a missed run is skipped, and a run
 * whose process dies is not repeated. With `missed: "run"`, the schedule catches up with one run.
 * It also restarts a run until `work` has resolved or rejected in some process.
 *
 * A run that comes due waits for the previous run to end, unless the previous run has exceeded
 * `timeoutMs` (one day by default). `run.signal` aborts before another process can start the next
 * run; see `Held` for the exceptions. Send `run.token` to other systems so that they can reject
 * stale runs.
 *
 * Closing the schedule or its engine aborts `run.signal` and waits for the run. The run counts as
 * unfinished if `work` saw the abort, or was waiting on the signal at that moment.
 *
 * A run sees neither the trace nor the `AsyncLocalStorage` values of the code that called `schedule`.
 *
 * Each process uses its own clock. A process whose clock is fast starts a run early, and that run
 * is not repeated at the correct time. If you change the expression or the time zone, the new times
 * apply from the first call that uses them.
 *
 * @example
 * await using nightly = schedule(client, "cleanup", "0 3 * * *", async ({ signal, token }) => {
 *   await deleteOldFiles({ signal, fencingToken: token });
 * }, { timezone: "Europe/Berlin", missed: "run" });
 * @throws EngineError `INVALID_REQUEST` if the name, expression, time zone or a numeric option is
 *   invalid
 */
export function schedule(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  cron: string,
  work: (run: ScheduledRun) => Promise<unknown> | unknown,
  options: ScheduleOptions = {},
): Schedule {
  checkSchedule({ client, name, cron, work, options });
  const { missed = "skip", ttlMs, onError, onMissed, signal } = options;
  const timezone = options.timezone ?? "UTC";
  const what = `schedule ${JSON.stringify(name)}`;
  checkLeaseTtl(ttlMs);
  const setup = {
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
    signal,
    replace: options.replace ?? false,
  };
  const reportsOf = (given: CoordinationClient): RunReports => {
    const { clock } = portsOf(given);
    return new RunReports({ clock, logger: loggerOf(given), name, what, onError, onMissed });
  };
  const start = (given: CoordinationClient): Schedule =>
    inCleanContext(
      () =>
        new Scheduler({
          ...setup,
          ports: portsOf(given),
          ownerships: leasePoolOf(given, ttlMs),
          reports: reportsOf(given),
          health: new PartHealth(given, "schedule", name),
        }),
    );
  if (!("then" in client)) return start(client);
  return new EarlySchedule(gateOf(client), { ...setup, reports: reportsOf(absentClient()) }, start);
}

const graceMsDefault = 60_000;
const timeoutMsDefault = 24 * 3_600_000;
