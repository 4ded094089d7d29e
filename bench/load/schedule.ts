/**
 * The fixed-rate start times of an open loop, in milliseconds. A slow operation does not delay
 * later ones.
 */
export class Schedule {
  readonly #startMs: number;
  readonly #perMs: number;
  /** The total number of operations. */
  readonly count: number;

  constructor(startMs: number, perSecond: number, durationMs: number) {
    this.#startMs = startMs;
    this.#perMs = perSecond / 1000;
    this.count = Math.max(1, Math.floor(durationMs * this.#perMs));
  }

  /** The scheduled start of operation `n`, from which its latency is measured. */
  intendedMs(n: number): number {
    return this.#startMs + n / this.#perMs;
  }

  /** The number of operations that should have started by `nowMs`. */
  due(nowMs: number): number {
    return Math.min(this.count, Math.floor((nowMs - this.#startMs) * this.#perMs) + 1);
  }
}
