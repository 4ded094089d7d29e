import type { Clock, Timer } from "../../base/ports/clock.ts";
import type { Backoff } from "../../base/timing/backoff.ts";
import { retryBackoff } from "../../coordination/internal/retry-backoff.ts";

/** Background work that runs on request, one run at a time, and is retried with backoff. */
export class Chore {
  readonly #clock: Clock;
  readonly #work: () => Promise<void>;
  readonly #onError: (error: unknown) => void;
  readonly #backoff: Backoff;
  #dueMs = Number.POSITIVE_INFINITY;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;
  #isRunning = false;
  #isStopped = false;

  constructor(clock: Clock, work: () => Promise<void>, onError: (error: unknown) => void) {
    this.#clock = clock;
    this.#work = work;
    this.#onError = onError;
    this.#backoff = retryBackoff(clock);
  }

  /** Runs the work within `delayMs`. Requests are merged, and the earliest counts. */
  request(delayMs = 0): void {
    const nowMs = this.#clock.nowMs();
    const dueMs = Math.max(this.#notBeforeMs, nowMs + delayMs);
    if (dueMs >= this.#dueMs) return;
    this.#dueMs = dueMs;
    this.#schedule(nowMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #schedule(nowMs: number): void {
    this.#timer?.cancel();
    if (this.#isRunning || this.#isStopped) return;
    const delayMs = Math.max(this.#dueMs, this.#notBeforeMs) - nowMs;
    if (delayMs <= 0) void this.#run();
    else this.#timer = this.#clock.setTimer(delayMs, () => void this.#run());
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    this.#dueMs = Number.POSITIVE_INFINITY;
    try {
      await this.#work();
      this.#backoff.reset();
    } catch (error) {
      if (!this.#isStopped) this.#onError(error);
      this.#notBeforeMs = this.#dueMs = this.#clock.nowMs() + this.#backoff.nextMs();
    }
    this.#isRunning = false;
    if (this.#dueMs !== Number.POSITIVE_INFINITY) this.#schedule(this.#clock.nowMs());
  }
}
