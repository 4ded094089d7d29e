import { expect, it } from "vitest";
import type { Clock } from "../../base/ports/clock.ts";
import { sleep } from "../../base/timing/sleep.ts";
import { WaitBounds } from "./waiting.ts";

/** A clock with manually fired timers that counts the handles keeping the process alive. */
function countingClock() {
  const due: (() => void)[] = [];
  let kept = 0;
  const clock: Clock = {
    nowMs: () => 0,
    wallMs: () => 0,
    setTimer: (_, callback) => {
      due.push(callback);
      return { cancel: () => undefined };
    },
    defer: (callback) => callback(),
    keepProcess: () => {
      kept += 1;
      const cancel = (): void => {
        kept -= 1;
      };
      return { cancel };
    },
  };
  return { clock, kept: () => kept, fire: () => due.pop()?.() };
}

const { signal } = new AbortController();

it("keeps the process alive for awaited delays but not for background delays", async () => {
  const { clock, kept, fire } = countingClock();
  const awaited = sleep(clock, 10, { signal });
  expect(kept()).toBe(1);
  fire();
  await awaited;
  expect(kept()).toBe(0);
  const background = sleep(clock, 10, { signal, ref: false });
  expect(kept()).toBe(0);
  fire();
  await background;
});

it("keeps the process alive until a wait is released", () => {
  const { clock, kept } = countingClock();
  const bounds = new WaitBounds(clock, {}, "it did not come");
  expect(kept()).toBe(1);
  bounds.release();
  expect(kept()).toBe(0);
});
