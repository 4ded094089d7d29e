import { declareCall, isFunction, isNumber, isOptions } from "@d-engine/client/internal";
import { claim } from "../claim/claim.js";
import type { CoordinationClient } from "../coordination-client.js";
import { positive } from "../map/map-options.js";
import { recipeChecks } from "../recipe-checks.js";
import { recipePrefix } from "../recipe-keys.js";
import { portsOf } from "../recipe-ports.js";
import { RunReports } from "../schedule/run-reports.js";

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
   * Called if the cluster cannot decide which call is first within half of `withinMs`. The work is
   * then not run.
   * @defaultValue emits a process warning with the name, at most once a minute
   */
  readonly onError?: (error: unknown) => void;
}

const checkOnlyOne = declareCall("onlyOne", {
  ...recipeChecks,
  work: isFunction,
  options: isOptions<OnlyOneOptions>({ withinMs: isNumber, onError: isFunction }),
});

/**
 * Wraps `work` in a function that any scheduler can call in every process. Among all calls with
 * this name within `withinMs`, the first runs the work and the others resolve to `undefined`. The
 * wrapper forwards its arguments to `work` and returns its result or error.
 *
 * Each run starts at most once, even if it fails or its process dies. Runs can overlap: to prevent
 * that, take a lock inside `work` or use `schedule`.
 *
 * @example
 * const cleanUp = onlyOne(client, "cleanup", () => deleteOldFiles(), { withinMs: 30_000 });
 * new Cron("0 3 * * *", cleanUp); // or setInterval, cron, node-schedule, @nestjs/schedule …
 */
export function onlyOne<Given extends readonly unknown[], Result>(
  client: CoordinationClient,
  name: string,
  work: (...given: Given) => Promise<Result> | Result,
  options: OnlyOneOptions = {},
): (...given: Given) => Promise<Result | undefined> {
  checkOnlyOne({ client, name, work, options });
  const withinMs = positive("withinMs", options.withinMs, withinMsDefault);
  const key = `${recipePrefix("only-one", name)}claim`;
  const { clock } = portsOf(client);
  const what = `onlyOne "${name}"`;
  const reports = new RunReports({ clock, what, onError: options.onError, onMissed: undefined });
  const warnIfTooFrequent =
    options.withinMs === undefined ? frequentCallWarning(what) : () => undefined;
  return async (...given) => {
    warnIfTooFrequent(clock.nowMs());
    let isFirst: boolean;
    try {
      // Without this timeout, a slow claim could succeed after the winning claim has expired, and
      // the work would run twice.
      isFirst = await claim(client, key, { ttlMs: withinMs, timeoutMs: withinMs / 2 });
    } catch (error) {
      reports.failed("claiming the run", error);
      return undefined;
    }
    return isFirst ? await work(...given) : undefined;
  };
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
