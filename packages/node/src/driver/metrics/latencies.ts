import { Fifo } from "../fifo.js";
import { type HistogramReading, LatencyHistogram } from "./latency-histogram.js";

/** How long things take, in milliseconds, since the start of a node. */
export interface LatencyReadings {
  /** From the call of a write until it is answered. */
  readonly write: HistogramReading;
  /** From the call of a linearizable read until it is served. Other reads do not wait. */
  readonly read: HistogramReading;
  /** From handing a batch to the log until it is durable. */
  readonly sync: HistogramReading;
  /** From taking up commands as the leader until a majority has them, once for each entry. */
  readonly commit: HistogramReading;
  /** From knowing that entries are committed until they are applied here. */
  readonly apply: HistogramReading;
}

/** Measures callers that wait together, by the one that waits longest. */
export interface WaitTimer {
  nowMs(): number;
  ended(tookMs: number, count: number): void;
}

/**
 * Measures batches, not calls: one number per batch is kept, so that a node with a thousand callers
 * pays for it as one with a single caller does.
 */
export class Latencies {
  readonly write = new LatencyHistogram();
  readonly read = new LatencyHistogram();
  /** Running averages over about the last eight batches. */
  recentSyncMs = 0;
  recentCommitMs = 0;
  readonly #sync = new LatencyHistogram();
  readonly #commit = new LatencyHistogram();
  readonly #apply = new LatencyHistogram();
  /** Batches that are not durable yet, the oldest first. */
  readonly #batches = new Fifo<{ readonly batch: number; readonly sinceMs: number }>();
  readonly #uncommitted = new Fifo<EntryRun>();
  readonly #unapplied = new Fifo<EntryRun>();

  readings(): LatencyReadings {
    return {
      write: this.write.reading(),
      read: this.read.reading(),
      sync: this.#sync.reading(),
      commit: this.#commit.reading(),
      apply: this.#apply.reading(),
    };
  }

  /** How long the log has been at work on the oldest batch that is not durable; 0 when idle. */
  diskWaitMs(nowMs: number): number {
    const oldest = this.#batches.peek();
    return oldest === undefined ? 0 : Math.max(0, nowMs - oldest.sinceMs);
  }

  written(batch: number, nowMs: number): void {
    this.#batches.push({ batch, sinceMs: nowMs });
  }

  /** All batches up to this one are durable. Returns the longest time that one of them took. */
  persisted(batch: number, nowMs: number): number {
    let longestMs = 0;
    for (let oldest = this.#batches.peek(); oldest !== undefined; oldest = this.#batches.peek()) {
      if (oldest.batch > batch) break;
      const tookMs = nowMs - oldest.sinceMs;
      this.#sync.observe(tookMs);
      this.recentSyncMs = averaged(this.recentSyncMs, tookMs);
      if (tookMs > longestMs) longestMs = tookMs;
      this.#batches.shift();
    }
    return longestMs;
  }

  /** A leader has taken up `count` commands; the last is the entry `last`. */
  proposed(last: number, count: number, nowMs: number): void {
    this.#uncommitted.push({ last, count, sinceMs: nowMs });
  }

  /** `count` more entries are committed, up to the entry `last`. */
  committed(last: number, count: number, nowMs: number): void {
    const oldest = this.#uncommitted.peek();
    if (oldest !== undefined && oldest.last <= last) {
      this.recentCommitMs = averaged(this.recentCommitMs, nowMs - oldest.sinceMs);
    }
    observeUpTo(this.#uncommitted, last, this.#commit, nowMs);
    this.#unapplied.push({ last, count, sinceMs: nowMs });
  }

  applied(upTo: number, nowMs: number): void {
    observeUpTo(this.#unapplied, upTo, this.#apply, nowMs);
  }

  /** It leads no more: what it proposed may never be committed, and is another's to measure. */
  deposed(): void {
    this.#uncommitted.retain(() => false);
  }
}

interface EntryRun {
  readonly last: number;
  readonly count: number;
  readonly sinceMs: number;
}

function averaged(averageMs: number, tookMs: number): number {
  return averageMs + (tookMs - averageMs) / 8;
}

function observeUpTo(
  runs: Fifo<EntryRun>,
  upTo: number,
  histogram: LatencyHistogram,
  nowMs: number,
): void {
  for (let oldest = runs.peek(); oldest !== undefined; oldest = runs.peek()) {
    if (oldest.last > upTo) return;
    histogram.observe(nowMs - oldest.sinceMs, oldest.count);
    runs.shift();
  }
}
