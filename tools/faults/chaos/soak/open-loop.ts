import { setTimeout as pause } from "node:timers/promises";

export interface OpenLoopOptions {
  readonly perSecond: number;
  /** Calls under way at most; what is due beyond that waits, and its wait counts. */
  readonly inFlightMax: number;
  /** What is due for longer than this is left out, and counted. */
  readonly lateMsMax: number;
  /** Makes one call that was due at `dueMs` of `performance.now`. Must not reject. */
  readonly call: (dueMs: number) => Promise<void>;
}

const turnMs = 5;

/**
 * Calls at a fixed rate, whether or not those before were answered: a server that stands still for a
 * second is asked as often as one that does not, and pays for each of these calls.
 */
export class OpenLoop {
  readonly #options: OpenLoopOptions;
  readonly #running = new Set<Promise<void>>();
  #omitted = 0;

  constructor(options: OpenLoopOptions) {
    this.#options = options;
  }

  get inFlight(): number {
    return this.#running.size;
  }

  get omitted(): number {
    return this.#omitted;
  }

  /** Resolves when the signal has ended it and the last call was answered. */
  async run(signal: AbortSignal): Promise<void> {
    const { perSecond, inFlightMax, lateMsMax } = this.#options;
    const everyMs = 1000 / perSecond;
    for (let dueMs = performance.now(); !signal.aborted; await pause(turnMs)) {
      const nowMs = performance.now();
      while (dueMs < nowMs - lateMsMax) {
        this.#omitted += 1;
        dueMs += everyMs;
      }
      while (dueMs <= nowMs && this.#running.size < inFlightMax) {
        this.#begin(dueMs);
        dueMs += everyMs;
      }
    }
    await Promise.all(this.#running);
  }

  #begin(dueMs: number): void {
    const call = this.#options.call(dueMs).finally(() => this.#running.delete(call));
    this.#running.add(call);
  }
}
