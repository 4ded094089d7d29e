import { setTimeout as pause } from "node:timers/promises";

export interface OpenLoopOptions {
  readonly perSecond: number;
  /**
   * The maximum number of concurrent calls. Further calls queue.
   */
  readonly inFlightMax: number;
  /** Calls that are overdue by more than this are skipped and counted. */
  readonly lateMsMax: number;
  /** Makes one call. Must not reject. */
  readonly call: () => Promise<void>;
}

const turnMs = 5;

/**
 * Issues calls at a fixed rate without waiting for responses, so that calls pile up during a
 * fault, as they do in production.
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

  /** Resolves once the signal has aborted and the last call has finished. */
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
        this.#begin();
        dueMs += everyMs;
      }
    }
    await Promise.all(this.#running);
  }

  #begin(): void {
    const call = this.#options.call().finally(() => this.#running.delete(call));
    this.#running.add(call);
  }
}
