import type { Clock } from "@d-engine/core";

/** The delay doubles from the first value up to the maximum, with jitter between 50% and 100%. */
const pauseFirstMs = 50;
const pauseMaxMs = 5_000;

/** Exponential backoff with jitter. */
export class RetryPace {
  readonly #clock: Clock;
  #failures = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resets the delay after a successful attempt. */
  reset(): void {
    this.#failures = 0;
  }

  nextMs(): number {
    const ceilingMs = Math.min(pauseMaxMs, pauseFirstMs * 2 ** Math.min(this.#failures, 16));
    this.#failures += 1;
    return (ceilingMs / 2) * (1 + spread(this.#clock.nowMs() + this.#failures));
  }
}

/**
 * Returns a pseudorandom number in [0, 1). It differs between processes, whose clocks differ by
 * fractions of a millisecond, but is deterministic with a test clock.
 */
function spread(seed: number): number {
  const scattered = Math.sin(seed * 12.9898) * 43_758.5453;
  return scattered - Math.floor(scattered);
}
