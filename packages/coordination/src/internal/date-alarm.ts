import type { Clock, Timer } from "@d-engine/core";
import { dateMsOf } from "../recipe-ports.js";

/** Timers do not follow the wall clock, so a long wait compares the two this often. */
const clockCheckMs = 10_000;

/** Calls `callback` once `Date` has reached `timeMs`, and never before this function has returned. */
export function atDate(clock: Clock, timeMs: number, callback: () => void): Timer {
  const arm = (): Timer =>
    clock.setTimer(Math.max(0, Math.min(timeMs - dateMsOf(clock), clockCheckMs)), () => {
      if (dateMsOf(clock) >= timeMs) callback();
      else timer = arm();
    });
  let timer = arm();
  return { cancel: () => timer.cancel() };
}
