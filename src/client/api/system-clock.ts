import { startLongTimer } from "../../base/long-timer.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Random } from "../../base/ports/random.ts";
import { realTime } from "../../base/timing/real-time.ts";

/**
 * The real clock. Its timers support arbitrarily long delays and keep the process alive.
 * @internal
 */
export const systemClock: Clock = {
  nowMs: realTime.nowMs,
  wallMs: realTime.wallMs,
  dateShiftMs: realTime.dateShiftMs,
  setTimer: (delayMs, callback) => startLongTimer(delayMs, callback, startTimer),
  defer: (callback) => void realTime.setImmediate(callback),
  soon: (callback) => realTime.nextTick(callback),
};

function startTimer(delayMs: number, callback: () => void): Timer {
  const timer = realTime.setTimeout(callback, delayMs);
  return { cancel: () => realTime.clearTimeout(timer) };
}

/** Starts a timer that does not keep the process alive. */
export function setQuietTimer(delayMs: number, callback: () => void): Timer {
  const timer = realTime.setTimeout(callback, delayMs).unref();
  return { cancel: () => realTime.clearTimeout(timer) };
}

export const systemRandom: Random = { next: () => Math.random() };
