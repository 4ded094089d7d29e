import { describe, expect, it } from "vitest";
import { silentLogger } from "../../../../base/ports/logger.ts";
import { countWork } from "../../../../base/work.ts";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { TurnWatch } from "./turn-watch.ts";

/** Creates a `TurnWatch` and collects its warnings. */
function newWatch() {
  const clock = new VirtualClock();
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (line: string) => warnings.push(line) };
  let cpuMs = 0;
  const watch = new TurnWatch({ clock, logger, cpuMs: () => cpuMs });
  /** Simulates a tick that is `lateMs` late after `workedMs` of CPU time. */
  const tick = (lateMs: number, workedMs = lateMs): void => {
    clock.stall(10 + lateMs);
    cpuMs += workedMs;
    watch.tick(lateMs);
  };
  return { watch, warnings, tick };
}

describe("TurnWatch", () => {
  it("records the longest event-loop iteration and counts the iterations over 50 ms", () => {
    const { watch, tick } = newWatch();
    for (const lateMs of [3, 50, 51, 400, 60]) tick(lateMs);
    expect([watch.longestMs, watch.longTurns]).toEqual([400, 3]);
  });

  it("does not mistake a suspended or CPU-starved process for a long iteration", () => {
    const { watch, warnings, tick } = newWatch();
    tick(60_000, 2);
    tick(300, 20);
    expect([watch.longestMs, watch.longTurns]).toEqual([20, 0]);
    expect(warnings).toEqual([]);
  });

  it("reports what a long iteration was spent on, largest share first", () => {
    const { warnings, tick } = newWatch();
    countWork("making a snapshot", 5_000);
    tick(1);
    countWork("reading keys", 7);
    countWork("applying commands", 90_000);
    tick(120);
    expect(warnings).toEqual([
      "an event-loop iteration took 120 ms: applying commands (90000 steps), reading keys (7 steps)",
    ]);
  });

  it("warns at most once every ten seconds and counts the suppressed warnings", () => {
    const { warnings, tick } = newWatch();
    for (let at = 0; at < 100; at += 1) tick(190);
    expect(warnings.length).toBe(2);
    expect(warnings[1]).toContain("49 more since the last warning");
    expect(warnings[1]).toContain("application code or garbage collection");
  });
});
