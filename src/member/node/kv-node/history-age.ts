import type { Clock } from "../../../base/ports/clock.ts";

/** Number of samples per retention period, which determines the precision of ages. */
const samplesMax = 16;

interface Sample {
  readonly revision: number;
  readonly atMs: number;
}

/**
 * Tracks the age of revisions on this node's monotonic clock, counted from when the node first saw
 * them. History is therefore never compacted early, but it is kept somewhat longer after a restart.
 */
export class HistoryAge {
  readonly #clock: Clock;
  readonly #retentionMs: number;
  /** Oldest first. The first sample may be older than the retention period. */
  readonly #samples: Sample[] = [];

  /** A `retentionMs` of 0 keeps history forever. */
  constructor(clock: Clock, retentionMs: number) {
    this.#clock = clock;
    this.#retentionMs = retentionMs;
  }

  /** Samples the current revision. Called periodically. */
  see(revision: number): void {
    if (this.#retentionMs === 0) return;
    const atMs = this.#clock.nowMs();
    const last = this.#samples.at(-1);
    if (last !== undefined && revision === last.revision) return;
    if (last !== undefined && atMs - last.atMs < this.#retentionMs / samplesMax) return;
    this.#samples.push({ revision, atMs });
  }

  /** The latest revision known to be older than the retention period, or 0 if there is none. */
  get retired(): number {
    const upToMs = this.#clock.nowMs() - this.#retentionMs;
    const isOld = (sample: Sample | undefined) => sample !== undefined && sample.atMs <= upToMs;
    while (isOld(this.#samples[1])) this.#samples.shift();
    const [first] = this.#samples;
    return first !== undefined && first.atMs <= upToMs ? first.revision : 0;
  }
}
