/** A Prometheus-style histogram, in which bucket counts are cumulative. */
export interface HistogramReading {
  /** Pairs of `[upper bound in milliseconds, number of durations up to that bound]`. */
  readonly buckets: readonly (readonly [number, number])[];
  readonly count: number;
  readonly sumMs: number;
}

/** A histogram of durations, with buckets that double from 0.1 ms to over 30 seconds. */
export class LatencyHistogram {
  readonly #counts = new Array<number>(boundsMs.length + 1).fill(0);
  #sumMs = 0;

  observe(durationMs: number, count = 1): void {
    let at = 0;
    while (at < boundsMs.length && durationMs > boundsMs[at]!) at++;
    this.#counts[at]! += count;
    this.#sumMs += durationMs * count;
  }

  reading(): HistogramReading {
    let count = 0;
    const buckets = boundsMs.map((bound, at) => {
      count += this.#counts[at] ?? 0;
      return [bound, count] as const;
    });
    return { buckets, count: count + (this.#counts.at(-1) ?? 0), sumMs: this.#sumMs };
  }
}

const boundsMs: readonly number[] = Array.from({ length: 20 }, (_, n) => 0.1 * 2 ** n);
