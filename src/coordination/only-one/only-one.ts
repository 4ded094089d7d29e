import { isFunction, isNumber, isOptions } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { claim } from "../claim/claim.ts";
import type { CoordinationClient } from "../coordination-client.ts";
import { isSkippedByBuild } from "../internal/framework-build.ts";
import { areCopiesStopped, registerCopy } from "../internal/running-copies.ts";
import { positive } from "../map/map-options.ts";
import { gateOf } from "../promised/start-gate.ts";
import { absentClient } from "../promised/with-client.ts";
import { recipeChecks } from "../recipe-checks.ts";
import { recipePrefix } from "../recipe-keys.ts";
import { loggerOf, portsOf, runningOn, scopeOf } from "../recipe-ports.ts";
import { RunReports } from "../schedule/run-reports.ts";

const withinMsDefault = 30_000;

/** Options for `onlyOne`. */
export interface OnlyOneOptions {
  /**
   * Calls made within this many milliseconds of the first count as duplicates. The value must be
   * more than twice the clock skew between machines, and less than the interval between runs, or
   * runs will be skipped.
   * @defaultValue 30000
   */
  readonly withinMs?: number;
  /**
   * The interval at which each process calls the function, in milliseconds. The work then runs once
   * per interval, however the processes are staggered, and `withinMs` is ignored.
   * @defaultValue the timer's interval, if you pass the function itself to `setInterval`
   */
  readonly everyMs?: number;
  /**
   * Called if the cluster cannot decide which call is first within half of `withinMs`. The work is
   * then not run.
   * @defaultValue a process warning at most once a minute, unless the engine has a `logger`
   */
  readonly onError?: (error: unknown) => void;
}

const checkOnlyOne = declareCall("onlyOne", {
  ...recipeChecks,
  work: isFunction,
  options: isOptions<OnlyOneOptions>({
    withinMs: isNumber,
    everyMs: isNumber,
    onError: isFunction,
  }),
});

/**
 * Wraps `work` in a function that any scheduler can call in every process. Among all calls with
 * this name within `withinMs`, the first runs the work and the others resolve to `undefined`. The
 * wrapper forwards its arguments to `work` and returns its result or error. With `setInterval`, the
 * work runs once per interval. Both count real time, including time in which no process ran.
 *
 * Each run starts at most once, even if it fails or its process dies. Runs can overlap: to prevent
 * that, take a lock inside `work` or use `schedule`.
 *
 * @example
 * import { Cron } from "croner";
 *
 * const cleanUp = onlyOne(client, "cleanup", () => deleteOldFiles(), { withinMs: 30_000 });
 * new Cron("0 3 * * *", cleanUp); // or cron, node-schedule, @nestjs/schedule …
 * setInterval(onlyOne(client, "report", () => sendReport()), 60_000);
 */
export function onlyOne<Given extends readonly unknown[], Result>(
  client: CoordinationClient | PromiseLike<CoordinationClient>,
  name: string,
  work: (...given: Given) => Promise<Result> | Result,
  options: OnlyOneOptions = {},
): (...given: Given) => Promise<Result | undefined> {
  checkOnlyOne({ client, name, work, options });
  if (!("then" in client)) return guarded(client, name, work, options);
  // Refuses invalid options at once.
  guarded(absentClient(), name, work, options);
  const reports = reportsOf(absentClient(), name, options);
  const gate = gateOf(client);
  let real: ((...given: Given) => Promise<Result | undefined>) | undefined;
  return async function (this: unknown, ...given) {
    let hasStarted = false;
    try {
      return await gate.call(undefined, (started) => {
        hasStarted = true;
        real ??= guarded(started, name, work, options);
        return real.call(this, ...given);
      });
    } catch (error) {
      if (hasStarted) throw error;
      reports.failed("claiming the run", error);
      return undefined;
    }
  };
}

function reportsOf(
  client: CoordinationClient,
  name: string,
  { onError }: OnlyOneOptions,
): RunReports {
  const [{ clock }, logger] = [portsOf(client), loggerOf(client)];
  const what = `onlyOne "${name}"`;
  return new RunReports({ clock, logger, name, what, onError, onMissed: undefined });
}

function guarded<Given extends readonly unknown[], Result>(
  client: CoordinationClient,
  name: string,
  work: (...given: Given) => Promise<Result> | Result,
  options: OnlyOneOptions,
): (...given: Given) => Promise<Result | undefined> {
  const withinMs = positive("withinMs", options.withinMs, withinMsDefault);
  const key = `${recipePrefix("only-one", name)}claim`;
  const { clock } = portsOf(client);
  const what = `onlyOne "${name}"`;
  const reports = reportsOf(client, name, options);
  const warnIfTooFrequent =
    options.withinMs === undefined ? frequentCallWarning(what) : () => undefined;
  const everyMs =
    options.everyMs === undefined ? undefined : positive("everyMs", options.everyMs, 0);
  const own = {};
  let wonMs = Number.NEGATIVE_INFINITY;
  const isFirst = async (intervalMs: number | undefined): Promise<boolean> => {
    const calledMs = clock.nowMs();
    if (intervalMs === undefined) warnIfTooFrequent(calledMs);
    // On an interval, a claim shuts the others out for a whole period. Its owner may renew it a
    // little sooner, since a timer is never exactly on time.
    const ttlMs = intervalMs ?? withinMs;
    if (intervalMs !== undefined && calledMs - wonMs < intervalMs * renewShare) return false;
    try {
      // Without this timeout, a slow claim could succeed after the winning claim has expired, and
      // the work would run twice.
      const bounds = {
        ttlMs,
        timeoutMs: ttlMs / 2,
        own: intervalMs === undefined ? undefined : own,
      };
      if (!(await claim(client, key, bounds))) return false;
      wonMs = calledMs;
      return true;
    } catch (error) {
      reports.failed("claiming the run", error);
      return false;
    }
  };
  return async function (this: unknown, ...given) {
    // A timer may keep firing while the process shuts down.
    const isStopping = areCopiesStopped() || scopeOf(client)?.stopReason !== undefined;
    if (isStopping || isSkippedByBuild(what)) return undefined;
    const run = runningOn(client, async () => {
      return (await isFirst(everyMs ?? intervalOf(this, options.withinMs)))
        ? await work(...given)
        : undefined;
    });
    // A shutdown waits for the run, before the application closes what the run needs.
    const stop = () => Promise.allSettled([run]);
    return await run.finally(registerCopy({ client, what, isDeliberate: true, stop }));
  };
}

/** After this share of the interval, the process that ran last may run again. */
const renewShare = 0.9;

/**
 * Returns the interval of the timer that made the call. Node.js calls back with the timer as `this`,
 * but has no public way to read its interval. An explicit `withinMs` that is longer still applies.
 */
function intervalOf(timer: unknown, withinMs = 0): number | undefined {
  const repeat: unknown = Reflect.get(Object(timer), "_repeat");
  if (typeof repeat !== "number") return undefined;
  return withinMs > repeat ? undefined : Math.ceil(repeat);
}

/** Warns once if the interval between calls is shorter than the default `withinMs`. */
function frequentCallWarning(what: string): (nowMs: number) => void {
  let beforeMs = Number.NEGATIVE_INFINITY;
  let hasWarned = false;
  return (nowMs) => {
    const sinceMs = nowMs - beforeMs;
    beforeMs = nowMs;
    if (hasWarned || sinceMs >= withinMsDefault) return;
    hasWarned = true;
    const message =
      `${what} was called again after ${Math.round(sinceMs)} ms. Calls within ` +
      `${withinMsDefault} ms count as one, so runs will be skipped; set withinMs to less ` +
      "than the interval between runs";
    process.emitWarning(message, { code: "D_ENGINE_SCHEDULE" });
  };
}
