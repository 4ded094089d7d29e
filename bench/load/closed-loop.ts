import { stride } from "./keys.ts";
import type { Latencies } from "./latencies.ts";
import { type LoadFigures, mustExist, type Operate } from "./load.ts";

export interface ClosedLoop {
  /** The number of concurrent operations. */
  readonly callers: number;
  readonly durationMs: number;
  /**
   * True if operations can resolve without yielding to the event loop, like memory reads. Only a
   * sample of them is timed, and the loop yields explicitly.
   */
  readonly inMemory: boolean;
  /** Fail if an operation resolves with `undefined`. */
  readonly mustFind: boolean;
}

const yieldEveryMs = 5;
const timedEachInMemory = 16;

/**
 * Runs `callers` loops of sequential operations for `durationMs`. If any operation fails, rejects
 * with the first error after all loops have stopped.
 */
export async function runClosedLoop(
  operate: Operate,
  keys: readonly Uint8Array[],
  latencies: Latencies,
  { callers, durationMs, inMemory, mustFind }: ClosedLoop,
): Promise<LoadFigures> {
  latencies.clear();
  const timedEach = inMemory ? timedEachInMemory : 1;
  const startedMs = performance.now();
  const untilMs = startedMs + durationMs;
  let turnedMs = startedMs;
  let turn: Promise<void> | undefined;
  let operations = 0;
  let over = false;
  let at = 0;
  const check = (found: unknown): void => {
    if (mustFind) mustExist(found);
  };
  const caller = async () => {
    let lastMs = performance.now();
    while (!over) {
      at = (at + stride) % keys.length;
      operations += 1;
      if (operations % timedEach !== 0) {
        check(await operate(keys[at]!));
        continue;
      }
      // When every operation is timed, its end time doubles as the start time of the next.
      const beforeMs = inMemory ? performance.now() : lastMs;
      check(await operate(keys[at]!));
      const nowMs = performance.now();
      latencies.add(nowMs - beforeMs);
      lastMs = nowMs;
      if (nowMs >= untilMs) over = true;
      if (!inMemory) continue;
      if (nowMs - turnedMs >= yieldEveryMs) {
        turnedMs = nowMs;
        turn = new Promise((resolve) => setImmediate(resolve));
      }
      await turn;
    }
  };
  const ended = await Promise.allSettled(
    Array.from({ length: callers }, () =>
      caller().catch((error: unknown) => {
        over = true;
        throw error;
      }),
    ),
  );
  const elapsedMs = performance.now() - startedMs;
  for (const result of ended) if (result.status === "rejected") throw result.reason;
  return { operations, perSecond: (operations * 1000) / elapsedMs, ...latencies.figures() };
}
