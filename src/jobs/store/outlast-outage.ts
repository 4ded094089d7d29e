import type { Clock } from "../../base/ports/clock.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { retryBackoff } from "../../coordination/internal/retry-backoff.ts";

/** A reader waits this long for a store that does not respond. */
const outageMsMax = 60_000;

/** Repeats a read while the store is unavailable, as during a slow takeover. */
export async function outlastOutage<T>(
  clock: Clock,
  signal: AbortSignal | undefined,
  read: () => Promise<T>,
  waitMsMax = outageMsMax,
): Promise<T> {
  const [backoff, endMs] = [retryBackoff(clock), clock.nowMs() + waitMsMax];
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (!isPassing(error) || clock.nowMs() >= endMs) throw error;
      await sleep(clock, backoff.nextMs(), { signal });
    }
  }
}
