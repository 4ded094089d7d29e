import { type CronTimes, cronTimes } from "../../coordination/schedule/cron-times.ts";

/** Many schedules share an expression, and finding a time in a zone takes a third of a millisecond. */
class CachedTimes implements CronTimes {
  readonly #times: CronTimes;
  /** The last result of `next`, which also holds for every time from its argument up to that result. */
  #next: { readonly fromMs: number; readonly ms: number | undefined } | undefined;
  #latest: { readonly toMs: number; readonly ms: number | undefined } | undefined;

  constructor(times: CronTimes) {
    this.#times = times;
  }

  next(afterMs: number): number | undefined {
    const { fromMs = Number.POSITIVE_INFINITY, ms = afterMs } = this.#next ?? {};
    if (afterMs < fromMs || afterMs >= ms)
      this.#next = { fromMs: afterMs, ms: this.#times.next(afterMs) };
    return this.#next!.ms;
  }

  latest(atMs: number): number | undefined {
    if (this.#latest?.toMs !== atMs) this.#latest = { toMs: atMs, ms: this.#times.latest(atMs) };
    return this.#latest.ms;
  }
}

/** The oldest entry is dropped at the limit. */
const cache = new Map<string, CachedTimes>();
const cacheMax = 2_000;

/**
 * `onDoubt` is called at the first use of an expression that other schedulers read differently.
 *
 * @throws EngineError `INVALID_REQUEST` if the expression or time zone is invalid
 */
export function scheduleTimes(
  { cron, timezone }: { readonly cron: string; readonly timezone: string },
  onDoubt?: (why: string) => void,
): CronTimes {
  const key = JSON.stringify([timezone, cron]);
  const known = cache.get(key);
  if (known !== undefined) return known;
  const times = new CachedTimes(cronTimes(cron, timezone, onDoubt));
  if (cache.size === cacheMax) cache.delete(cache.keys().next().value!);
  cache.set(key, times);
  return times;
}
