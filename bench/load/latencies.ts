import { createHistogram, type RecordableHistogram } from "node:perf_hooks";
import type { Figures } from "../judge/figures.ts";

const nanosPerMilli = 1e6;
const highestNanos = 3600e9;

/**
 * Records latencies with 0.1% precision in Node's built-in HDR histogram, which takes 30 ns per
 * value, a quarter of the time of `hdr-histogram-js`.
 */
export class Latencies {
  readonly #histogram: RecordableHistogram = createHistogram({
    lowest: 1,
    highest: highestNanos,
    figures: 3,
  });

  add(millis: number): void {
    const nanos = Math.round(millis * nanosPerMilli);
    this.#histogram.record(Math.min(highestNanos, Math.max(1, nanos)));
  }

  clear(): void {
    this.#histogram.reset();
  }

  /** Returns the percentiles, or an empty object if nothing was recorded. */
  figures(): Figures {
    if (this.#histogram.count === 0) return {};
    const at = (percentile: number) => this.#histogram.percentile(percentile) / nanosPerMilli;
    return {
      p50Ms: at(50),
      p90Ms: at(90),
      p99Ms: at(99),
      p999Ms: at(99.9),
      maxMs: this.#histogram.max / nanosPerMilli,
    };
  }
}
