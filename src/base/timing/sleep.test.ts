import { getEventListeners } from "node:events";
import { describe, expect, it } from "vitest";
import { abortable, sleep } from "./sleep.ts";

function manualClock() {
  const timers = new Set<() => void>();
  const refs = new Set<object>();
  const hold = <T>(set: Set<T>, item: T) => {
    set.add(item);
    return { cancel: () => void set.delete(item) };
  };
  return {
    timers,
    refs,
    setTimer: (_: number, callback: () => void) => hold(timers, callback),
    keepProcess: () => hold(refs, {}),
  };
}

describe("sleep", () => {
  it.each([
    { ref: true, refs: 1 },
    { ref: false, refs: 0 },
  ])(
    "holds $refs references that keep the process alive until it resolves (ref: $ref)",
    async ({ ref, refs }) => {
      const clock = manualClock();
      const { signal } = new AbortController();
      const slept = sleep(clock, 10, { signal, ref });
      expect(clock.refs.size).toBe(refs);
      for (const fire of clock.timers) fire();
      await slept;
      expect([clock.refs.size, getEventListeners(signal, "abort").length]).toEqual([0, 0]);
    },
  );

  it.each(["before", "during"])("rejects and cleans up if aborted %s the wait", async (when) => {
    const clock = manualClock();
    const abort = new AbortController();
    if (when === "before") abort.abort("stop");
    const slept = sleep(clock, 10, { signal: abort.signal });
    abort.abort("stop");
    await expect(slept).rejects.toBe("stop");
    expect([clock.timers.size, clock.refs.size]).toEqual([0, 0]);
  });
});

describe("abortable", () => {
  it("passes the result through and removes its listener", async () => {
    const { signal } = new AbortController();
    expect(await abortable(Promise.resolve(1), signal)).toBe(1);
    await expect.poll(() => getEventListeners(signal, "abort")).toEqual([]);
  });

  it.each(["before", "during"])("rejects if aborted %s the wait", async (when) => {
    const abort = new AbortController();
    if (when === "before") abort.abort("stop");
    const result = abortable(new Promise(() => undefined), abort.signal);
    abort.abort("stop");
    await expect(result).rejects.toBe("stop");
    expect(getEventListeners(abort.signal, "abort")).toEqual([]);
  });
});
