import { expect, it, vi } from "vitest";
import { VirtualClock } from "../../node/driver/testing/virtual-clock.ts";
import { SlowCalls } from "./slow-calls.ts";

it("reports a call that waits for two seconds while later calls finish", async () => {
  const clock = new VirtualClock();
  const [calls, onSlow] = [new SlowCalls(clock), vi.fn()];
  calls.enter(onSlow);
  for (let elapsedMs = 0; elapsedMs < 1_990; elapsedMs += 10) {
    calls.leave(calls.enter(onSlow));
    await clock.advance(10);
    expect(clock.pending).toBeLessThanOrEqual(2);
  }
  expect(onSlow).not.toHaveBeenCalled();
  await clock.advance(5_000);
  expect(onSlow).toHaveBeenCalledOnce();
});

it("leaves no timer behind after a reset", () => {
  const clock = new VirtualClock();
  const calls = new SlowCalls(clock);
  calls.leave(calls.enter(() => undefined));
  calls.reset();
  expect(clock.pending).toBe(0);
});
