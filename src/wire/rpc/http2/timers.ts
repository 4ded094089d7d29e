import { type RealTimer, realTime, startLongTimer, type Timer } from "@d-engine/core";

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
