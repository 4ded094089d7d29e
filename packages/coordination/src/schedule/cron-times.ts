import { EngineError } from "@d-engine/client";
import { Cron } from "croner";
import { forCroner } from "./cron-dialects.js";

/** The times that match a cron expression, in Unix milliseconds. They are whole seconds. */
export interface CronTimes {
  /** Returns the last match at or before `atMs`, or `undefined` if there is none. */
  latest(atMs: number): number | undefined;
  /** Returns the first match after `afterMs`, or `undefined` if there is none. */
  next(afterMs: number): number | undefined;
}

/**
 * Parses a cron expression with five fields, six with seconds first, or the six of AWS. At daylight
 * saving transitions, a fixed time that is skipped fires right after the gap, and one that is
 * repeated fires once. Intervals follow local time. `onDoubt` is called if other schedulers read
 * the expression differently.
 *
 * @throws EngineError `INVALID_REQUEST` if the expression or time zone is invalid, or the
 *   expression is ambiguous or does not recur
 */
export function cronTimes(
  expression: string,
  timezone: string,
  onDoubt: (why: string) => void = () => undefined,
): CronTimes {
  const times = parsed(expression, timezone, onDoubt);
  return {
    latest(atMs) {
      // `previousRuns` excludes the given time, so start from the next second.
      const afterMs = Math.floor(atMs / 1000) * 1000 + 1000;
      return times.previousRuns(1, new Date(afterMs))[0]?.getTime();
    },
    next(afterMs) {
      return times.nextRun(new Date(Math.floor(afterMs / 1000) * 1000))?.getTime();
    },
  };
}

function parsed(expression: string, timezone: string, onDoubt: (why: string) => void): Cron {
  if (typeof expression !== "string") {
    throw refused(expression, timezone, "it must be a string");
  }
  // croner would use each machine's own time zone.
  if (!timezone) {
    throw refused(expression, timezone, 'the time zone must be a name such as "Europe/Berlin"');
  }
  try {
    const cron = new Cron(forCroner(expression, onDoubt), {
      timezone,
      paused: true,
      mode: "5-or-6-parts",
    });
    // The parser also accepts a single date, which is not a recurring schedule.
    if (cron.nextRuns(2, new Date(0)).length === 2) return cron;
  } catch (cause) {
    throw refused(expression, timezone, cause instanceof Error ? cause.message : "", cause);
  }
  throw refused(expression, timezone, "it matches fewer than two times");
}

function refused(expression: unknown, timezone: string, why: string, cause?: unknown): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    `cannot use the cron expression ${JSON.stringify(expression)} in ${timezone || '""'}: ${why}`,
    { cause },
  );
}
