import type { Clock } from "../../../../base/ports/clock.ts";
import { Backoff } from "../../../../base/timing/backoff.ts";

/** Blocks new attempts for a while after a failure, with exponential backoff. */
export class Cooldown {
  readonly #clock: Clock;
  readonly #backoff = new Backoff({ firstMs: 1_000, maxMs: 60_000 });
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get over(): boolean {
    return this.#clock.nowMs() >= this.#untilMs;
  }

  /** Records a failure and returns the backoff delay in milliseconds. */
  failed(): number {
    const delayMs = this.#backoff.nextMs();
    this.#untilMs = this.#clock.nowMs() + delayMs;
    return delayMs;
  }

  succeeded(): void {
    this.#backoff.reset();
    this.#untilMs = Number.NEGATIVE_INFINITY;
  }
}
