import type { Clock } from "../../../base/ports/clock.ts";
import type { TimedStore } from "./timed-store.ts";

/** A sample is taken each time the history has grown by this fraction. */
const samplingStep = 1 / 64;

/**
 * Measures how far back in time the history reaches. Revisions carry no time, so the result is a
 * lower bound: it counts from when this node first saw a revision, at most since its start.
 */
export class HistorySpan {
  readonly #store: Pick<TimedStore, "revision" | "oldestRevision">;
  readonly #clock: Pick<Clock, "nowMs">;
  /** Oldest first. Their number grows only with the logarithm of the history's length. */
  readonly #samples: { readonly revision: number; readonly atMs: number }[] = [];

  constructor(store: Pick<TimedStore, "revision" | "oldestRevision">, clock: Pick<Clock, "nowMs">) {
    this.#store = store;
    this.#clock = clock;
  }

  /** Samples the current revision. Called periodically. */
  tick(): void {
    const { revision, oldestRevision } = this.#store;
    const samples = this.#samples;
    while ((samples[0]?.revision ?? oldestRevision) < oldestRevision) samples.shift();
    const last = samples.at(-1);
    const step = (revision - oldestRevision) * samplingStep;
    if (last !== undefined && revision - last.revision <= step) return;
    samples.push({ revision, atMs: this.#clock.nowMs() });
  }

  /** The age of the oldest revision that can be read. */
  get ageMs(): number {
    const first = this.#samples.find(({ revision }) => revision >= this.#store.oldestRevision);
    return first === undefined ? 0 : this.#clock.nowMs() - first.atMs;
  }
}
