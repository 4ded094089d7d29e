import { startLongTimer } from "../../../base/long-timer.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import { type RealTimer, realTime } from "../../../base/timing/real-time.ts";

/** Starts a timer of any length that keeps the process alive. */
export function startTimer(delayMs: number, callback: () => void): Timer {
  return startLongTimer(delayMs, callback, (partMs, next) =>
    cancelable(realTime.setTimeout(next, partMs)),
  );
}

/** Starts a timer of any length that does not keep the process alive. */
export function quietTimer(delayMs: number, callback: () => void): Timer {
  return startLongTimer(delayMs, callback, (partMs, next) =>
    cancelable(realTime.setTimeout(next, partMs).unref()),
  );
}

function cancelable(timeout: RealTimer): Timer {
  return { cancel: () => realTime.clearTimeout(timeout) };
}
