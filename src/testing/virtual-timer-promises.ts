import type { TimerOptions } from "node:timers";
import { sleep } from "../base/timing/sleep.ts";
import type { SimulatedClock } from "./simulated-clock.ts";

const delayMsMax = 2 ** 31 - 1;

/** Like Node.js, uses 1 ms for a delay that is invalid or out of range. */
export function delayOf(delayMs: number | undefined): number {
  const number = Number(delayMs);
  return number >= 1 && number <= delayMsMax ? number : 1;
}

/** The functions of `node:timers/promises` and of its `scheduler`, on a simulated clock. */
export function virtualTimerPromises(clock: SimulatedClock) {
  const wait = async <T>(delayMs: number, value: T, { signal }: TimerOptions = {}): Promise<T> => {
    await sleep(clock, delayMs, { signal }).catch((cause: unknown) => {
      const error = new Error("The operation was aborted", { cause });
      throw Object.assign(error, { name: "AbortError", code: "ABORT_ERR" });
    });
    return value;
  };
  const functions = {
    setTimeout: (delayMs?: number, value?: unknown, options?: TimerOptions) =>
      wait(delayOf(delayMs), value, options),
    setImmediate: (value?: unknown, options?: TimerOptions) => wait(0, value, options),
    async *setInterval(delayMs?: number, value?: unknown, options?: TimerOptions) {
      const everyMs = delayOf(delayMs);
      for (let dueMs = clock.nowMs() + everyMs; ; dueMs += everyMs) {
        yield await wait(Math.max(0, dueMs - clock.nowMs()), value, options);
      }
    },
  };
  const scheduler = {
    wait: (delayMs: number, options?: TimerOptions) => wait(delayOf(delayMs), undefined, options),
    yield: () => wait(0, undefined),
  };
  return { functions, scheduler };
}
