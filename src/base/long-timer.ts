import type { Timer } from "./ports/clock.ts";

type StartTimer = (delayMs: number, callback: () => void) => Timer;

/** The longest JavaScript timer delay, about 24.8 days. Longer delays fire immediately. */
export const timerMsMax = 2 ** 31 - 1;

/** Calls back once after `delayMs`, chaining several timers if the delay exceeds `timerMsMax`. */
export function startLongTimer(delayMs: number, callback: () => void, start: StartTimer): Timer {
  if (!(delayMs > timerMsMax)) return start(delayMs, callback);
  let timer = start(timerMsMax, () => {
    timer = startLongTimer(delayMs - timerMsMax, callback, start);
  });
  return { cancel: () => timer.cancel() };
}
