import { stride } from "./keys.ts";
import type { Latencies } from "./latencies.ts";
import type { LoadFigures, Operate } from "./load.ts";
import { Schedule } from "./schedule.ts";

export interface OpenLoop {
  readonly perSecond: number;
  readonly durationMs: number;
  /**
   * How to wait for the next due operation. `turn` polls on every event-loop iteration, which
   * occupies a processor. `timer` leaves the processor to the servers, but adds up to about 1 ms to
   * the latencies.
   */
  readonly wait: "turn" | "timer";
}

/** The limit on operations in flight. Further ones wait, which adds to their latency. */
const inFlightMax = 2000;

/**
 * Starts operations at a fixed rate and times each from its scheduled start, which avoids
 * coordinated omission. Operations that never started are recorded with the time they had waited
 * when the run ended, so an overloaded subject's percentiles are lower bounds. Rejects with the
 * first failure.
 */
export async function runOpenLoop(
  operate: Operate,
  keys: readonly Uint8Array[],
  latencies: Latencies,
  { perSecond, durationMs, wait }: OpenLoop,
): Promise<LoadFigures> {
  latencies.clear();
  const startedMs = performance.now();
  const schedule = new Schedule(startedMs, perSecond, durationMs);
  const failures: unknown[] = [];
  let begun = 0;
  let ended = 0;
  let idle: () => void = () => undefined;
  const begin = (n: number): void => {
    operate(keys[(n * stride) % keys.length]!)
      .then(
        () => latencies.add(performance.now() - schedule.intendedMs(n)),
        (error: unknown) => failures.push(error),
      )
      .finally(() => {
        ended += 1;
        if (ended === begun) idle();
      });
  };
  for (;;) {
    const nowMs = performance.now();
    const due = schedule.due(nowMs);
    while (begun < due && begun - ended < inFlightMax) begin(begun++);
    const isOver = begun === schedule.count || nowMs - startedMs >= durationMs;
    if (isOver || failures.length > 0) break;
    await new Promise<void>((resolve) => {
      if (wait === "turn") setImmediate(resolve);
      else setTimeout(resolve, 1);
    });
  }
  const overMs = performance.now();
  for (let n = begun; n < schedule.count; n++) latencies.add(overMs - schedule.intendedMs(n));
  if (ended < begun) {
    await new Promise<void>((resolve) => {
      idle = resolve;
    });
  }
  if (failures.length > 0) throw failures[0];
  const elapsedMs = Math.max(durationMs, performance.now() - startedMs);
  return { operations: ended, perSecond: (ended * 1000) / elapsedMs, ...latencies.figures() };
}
