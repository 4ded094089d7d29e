import { createClock } from "@sinonjs/fake-timers";
import { afterEach, expect, test, vi } from "vitest";
import { realTime } from "../../../base/timing/real-time.ts";
import { systemClock } from "../../../client/api/system-clock.ts";
import { nodeClock } from "./node-clock.ts";

const dayMs = 86_400_000;

afterEach(() => void vi.restoreAllMocks());

test.each([
  ["a node", nodeClock],
  ["a client", systemClock],
])("supports timers of several months on the clock of %s", (_whose, clock) => {
  const fake = createClock();
  vi.spyOn(realTime, "setTimeout").mockImplementation(fake.setTimeout as never);
  const callback = vi.fn();
  clock.setTimer(60 * dayMs, callback);
  fake.tick(60 * dayMs - 1);
  expect(callback).not.toHaveBeenCalled();
  fake.tick(1);
  expect(callback).toHaveBeenCalledOnce();
});

test("keeps a node's clock monotonic when the system time is set back", () => {
  const startMs = nodeClock.nowMs();
  vi.spyOn(Date, "now").mockReturnValue(0);
  const nowMs = nodeClock.nowMs();
  vi.restoreAllMocks();
  expect(nowMs).toBeGreaterThanOrEqual(startMs);
  expect(nowMs - startMs).toBeLessThan(dayMs);
});
