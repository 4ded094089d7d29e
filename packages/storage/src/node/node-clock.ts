import { type Clock, startLongTimer, type Timer } from "@d-engine/core";

/** The real clock of this process. Its timers do not keep the process alive. */
export const nodeClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer: (delayMs, callback) => startLongTimer(delayMs, callback, startTimer),
  defer: (callback) => {
    setImmediate(callback);
  },
  soon: (callback) => process.nextTick(callback),
  keepProcess() {
    // The interval exists only to keep the event loop alive.
    const interval = setInterval(() => undefined, intervalMs);
    return { cancel: () => clearInterval(interval) };
  },
};

const intervalMs = 60_000;

function startTimer(delayMs: number, callback: () => void): Timer {
  const timer = setTimeout(callback, delayMs);
  timer.unref();
  return { cancel: () => clearTimeout(timer) };
}
