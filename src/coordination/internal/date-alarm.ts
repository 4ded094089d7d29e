import type { Clock, Timer } from "../../base/ports/clock.ts";
import { dateMsOf } from "../recipe-ports.ts";
import { TestDate } from "./test-date.ts";

/** Timers do not follow the wall clock, so a long wait compares the two this often. */
const clockCheckMs = 10_000;

/** Calls `callback` once the date has reached `timeMs`, and never before this function has returned. */
export function atDate(clock: Clock, timeMs: number, callback: () => void): Timer {
  const arm = (): Timer =>
    towardDate(clock, timeMs, clockCheckMs, () => {
      if (dateMsOf(clock) >= timeMs) callback();
      else timer = arm();
    });
  let timer = arm();
  return { cancel: () => timer.cancel() };
}

/**
 * Calls `callback` once: when `timeMs` should have come, or after `delayMsMax`, or when a test moves
 * the date to `timeMs`. The caller must check the date again.
 */
export function towardDate(
  clock: Clock,
  timeMs: number,
  delayMsMax: number,
  callback: () => void,
): Timer {
  const leftMs = timeMs - dateMsOf(clock);
  const delayMs = leftMs <= 0 ? 0 : Math.max(1, Math.min(leftMs, delayMsMax));
  return TestDate.of(clock)?.at(timeMs, delayMs, callback) ?? clock.setTimer(delayMs, callback);
}
