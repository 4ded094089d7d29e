import { type Clock, type Random, startLongTimer, type Timer } from "@d-engine/core";

/**
 * The real clock. Its timers support arbitrarily long delays and keep the process alive.
 * @internal
 */
export const systemClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer: (delayMs, callback) => startLongTimer(delayMs, callback, startTimer),
  defer: (callback) => void setImmediate(callback),
  soon: (callback) => process.nextTick(callback),
};

function startTimer(delayMs: number, callback: () => void): Timer {
  const timer = setTimeout(callback, delayMs);
  return { cancel: () => clearTimeout(timer) };
}

export const systemRandom: Random = { next: () => Math.random() };
