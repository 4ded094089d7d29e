import { expect, test, vi } from "vitest";
import { startLongTimer, timerMsMax } from "./long-timer.ts";

const dayMs = 86_400_000;

function setUp() {
  const started: { delayMs: number; callback: () => void; cancelled: boolean }[] = [];
  const start = (delayMs: number, callback: () => void) => {
    const timer = { delayMs, callback, cancelled: false };
    started.push(timer);
    const cancel = (): void => {
      timer.cancelled = true;
    };
    return { cancel };
  };
  return { started, start };
}

test("chains timers for a delay longer than one timer supports", () => {
  const { started, start } = setUp();
  const callback = vi.fn();
  startLongTimer(60 * dayMs, callback, start);
  for (let at = 0; at < started.length; at++) {
    expect(callback).not.toHaveBeenCalled();
    started[at]?.callback();
  }
  expect(callback).toHaveBeenCalledOnce();
  expect(started.map(({ delayMs }) => delayMs)).toEqual([
    timerMsMax,
    timerMsMax,
    60 * dayMs - 2 * timerMsMax,
  ]);
});

test("cancels whichever timer in the chain is currently running", () => {
  const { started, start } = setUp();
  const timer = startLongTimer(60 * dayMs, () => undefined, start);
  started[0]?.callback();
  timer.cancel();
  expect(started.map(({ cancelled }) => cancelled)).toEqual([false, true]);
});
