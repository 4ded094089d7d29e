import { type Clock, realTime, startLongTimer, type Timer } from "@d-engine/core";

/** The real clock of this process. Its timers do not keep the process alive. */
export const nodeClock: Clock = {
  nowMs: realTime.nowMs,
  wallMs: realTime.wallMs,
  dateShiftMs: realTime.dateShiftMs,
  setTimer: (delayMs, callback) => startLongTimer(delayMs, callback, startTimer),
  defer: (callback) => {
    realTime.setImmediate(callback);
  },
  soon: (callback) => realTime.nextTick(callback),
  keepProcess() {
    // The interval exists only to keep the event loop alive.
    const interval = realTime.setInterval(() => undefined, intervalMs);
    return { cancel: () => realTime.clearInterval(interval) };
  },
};

const intervalMs = 60_000;

function startTimer(delayMs: number, callback: () => void): Timer {
  const timer = realTime.setTimeout(callback, delayMs);
  timer.unref();
  return { cancel: () => realTime.clearTimeout(timer) };
}
