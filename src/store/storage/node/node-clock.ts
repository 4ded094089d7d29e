import { startLongTimer } from "../../../base/long-timer.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { realTime } from "../../../base/timing/real-time.ts";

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
  keepProcess,
};

/** The interval exists only to keep the event loop alive. */
let interval: ReturnType<typeof realTime.setInterval> | undefined;
const intervalMs = 60_000;
let holds = 0;

/** All holds share one interval, which is reused if a caller makes its next call right away. */
function keepProcess(): Timer {
  holds += 1;
  interval ??= realTime.setInterval(() => undefined, intervalMs);
  interval.ref();
  let isHeld = true;
  return {
    cancel() {
      if (!isHeld) return;
      isHeld = false;
      holds -= 1;
      if (holds > 0) return;
      interval?.unref();
      if (!isClearing) realTime.nextTick(clearUnused);
      isClearing = true;
    },
  };
}

let isClearing = false;

function clearUnused(): void {
  isClearing = false;
  if (holds > 0) return;
  realTime.clearInterval(interval);
  interval = undefined;
}

function startTimer(delayMs: number, callback: () => void): Timer {
  const timer = realTime.setTimeout(callback, delayMs);
  timer.unref();
  return { cancel: () => realTime.clearTimeout(timer) };
}
