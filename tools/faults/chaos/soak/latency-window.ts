import { createHistogram } from "node:perf_hooks";
import type { Percentiles } from "./soak-lines.js";

const usPerMs = 1000;

/** A histogram of the durations recorded since the last `take`. */
export class LatencyWindow {
  readonly #histogram = createHistogram();

  add(durationMs: number): void {
    this.#histogram.record(Math.max(1, Math.round(durationMs * usPerMs)));
  }

  take(): Percentiles {
    const { count, max } = this.#histogram;
    const at = (percentile: number): number =>
      count === 0 ? 0 : this.#histogram.percentile(percentile) / usPerMs;
    const taken = { count, p50: at(50), p99: at(99), max: count === 0 ? 0 : max / usPerMs };
    this.#histogram.reset();
    return taken;
  }
}
