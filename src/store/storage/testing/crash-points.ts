import type { LogSession } from "./log-session.ts";
import { seededRandom } from "./seeded-random.ts";
import { SimulatedStorage } from "./simulated-storage.ts";

/** A storage whose process crashes in the middle of a chosen disk operation. */
export class CrashPoint {
  readonly storage: SimulatedStorage;
  readonly #end: "kill" | "powerLoss";
  #left = Number.POSITIVE_INFINITY;
  #onCrash: () => void = () => undefined;

  constructor(seed: number, end: "kill" | "powerLoss") {
    this.#end = end;
    const schedule = (_: unknown, run: () => void): void => this.#step(run);
    this.storage = new SimulatedStorage(seed, {}, { schedule });
  }

  /**
   * Runs `task` and crashes the process at the given operation, counting from 1. Returns whether
   * the task finished first.
   */
  async run(operation: number, task: () => Promise<unknown>): Promise<boolean> {
    this.#left = operation;
    const crashed = new Promise<false>((resolve) => {
      this.#onCrash = () => resolve(false);
    });
    const ended = task().then(() => true as const);
    const hasEnded = await Promise.race([ended, crashed]);
    this.#left = Number.POSITIVE_INFINITY;
    return hasEnded;
  }

  #step(run: () => void): void {
    if (--this.#left > 0) {
      queueMicrotask(run);
      return;
    }
    if (this.#left < 0) return;
    this.storage.disk[this.#end]();
    this.#onCrash();
  }
}

/**
 * Runs `task` on a storage filled by `prepare`, crashing at the first operation, then the second,
 * and so on until the task finishes first. `check` inspects the reopened storage after each crash.
 * Each point is tried several times, because the effects of a power loss are random.
 */
export async function crashEverywhere(parts: {
  readonly prepare: (session: LogSession) => Promise<void>;
  readonly task: (session: LogSession) => Promise<unknown>;
  readonly check: (session: LogSession, hasEnded: boolean) => Promise<void>;
}): Promise<number> {
  const random = seededRandom(1);
  for (let operation = 1; ; operation++) {
    let endedAlways = true;
    for (const end of ["kill", "powerLoss", "powerLoss", "powerLoss"] as const) {
      const point = new CrashPoint(Math.floor(random.next() * 2 ** 31), end);
      const first = await point.storage.open();
      await parts.prepare(first);
      const hasEnded = await point.run(operation, () => parts.task(first));
      endedAlways &&= hasEnded;
      if (hasEnded) point.storage.disk[end]();
      const again = await point.storage.open();
      await parts.check(again, hasEnded);
      // Recovered data must be durable, so cut the power again before anything is written.
      point.storage.disk.powerLoss();
      await parts.check(await point.storage.open(), hasEnded);
    }
    if (endedAlways) return operation;
  }
}
