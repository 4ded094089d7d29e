import { Cron } from "croner";
import { EngineError } from "../../base/errors.ts";
import { forCroner } from "./cron-dialects.ts";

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
  return new ParsedTimes(checkedPattern(expression, timezone, onDoubt), timezone);
}

class ParsedTimes implements CronTimes {
  readonly #pattern: string;
  readonly #timezone: string;

  constructor(pattern: string, timezone: string) {
    this.#pattern = pattern;
    this.#timezone = timezone;
  }

  latest(atMs: number): number | undefined {
    // `previousRuns` excludes the given time, so start from the next second.
    const after = new Date(Math.floor(atMs / 1000) * 1000 + 1000);
    return cronOf(this.#pattern, this.#timezone).previousRuns(1, after)[0]?.getTime();
  }

  next(afterMs: number): number | undefined {
    const after = new Date(Math.floor(afterMs / 1000) * 1000);
    return cronOf(this.#pattern, this.#timezone).nextRun(after)?.getTime();
  }
}

/** A `Cron` takes 85 KB for its table of years, so only the latest few are kept. */
const crons = new Map<string, Cron>();
const cronsMax = 4;

function cronOf(pattern: string, timezone: string): Cron {
  const key = JSON.stringify([timezone, pattern]);
  const known = crons.get(key);
  if (known !== undefined) return known;
  // A named zone makes croner use `Intl`, which is slower and adds 8 MB to the process.
  const zone = timezone === "UTC" ? { utcOffset: 0 } : { timezone };
  const cron = new Cron(pattern, { ...zone, paused: true, mode: "5-or-6-parts" });
  if (crons.size === cronsMax) crons.delete(crons.keys().next().value!);
  crons.set(key, cron);
  return cron;
}

/** Returns the expression in croner's syntax. */
function checkedPattern(
  expression: string,
  timezone: string,
  onDoubt: (why: string) => void,
): string {
  if (typeof expression !== "string") {
    throw refused(expression, timezone, "it must be a string");
  }
  // croner would use each machine's own time zone.
  if (!timezone) {
    throw refused(expression, timezone, 'the time zone must be a name such as "Europe/Berlin"');
  }
  try {
    const pattern = forCroner(expression, onDoubt);
    // The parser also accepts a single date, which is not a recurring schedule.
    if (cronOf(pattern, timezone).nextRuns(2, new Date(0)).length === 2) return pattern;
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
