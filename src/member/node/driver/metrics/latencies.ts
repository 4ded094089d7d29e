import { Fifo } from "../fifo.ts";
import { type HistogramReading, LatencyHistogram } from "./latency-histogram.ts";

/** Latency histograms in milliseconds, since the node started. */
export interface LatencyReadings {
  /** Time from a write call to its result. */
  readonly write: HistogramReading;
  /** Time from a linearizable read call until it is served. Other reads do not wait. */
  readonly read: HistogramReading;
  /** Time from submitting a batch to the log until it is durable. */
  readonly sync: HistogramReading;
  /** Time from proposing on the leader until a majority has the entry, counted per entry. */
  readonly commit: HistogramReading;
  /** Time from learning that entries are committed until they are applied locally. */
  readonly apply: HistogramReading;
}

/** Measures the latency of a batch as that of its longest-waiting caller. */
export interface WaitTimer {
  nowMs(): number;
  ended(tookMs: number, count: number): void;
}

/** Records one timestamp per batch, so that the cost does not grow with the number of callers. */
export class Latencies {
  readonly write = new LatencyHistogram();
  readonly read = new LatencyHistogram();
  /** Running averages over about the last eight batches. */
  recentSyncMs = 0;
  recentCommitMs = 0;
  readonly #sync = new LatencyHistogram();
  readonly #commit = new LatencyHistogram();
  readonly #apply = new LatencyHistogram();
  /** Batches that are not durable yet, oldest first. */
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

  /** Returns how long the oldest pending batch has been waiting for the disk, or 0 if idle. */
  diskWaitMs(nowMs: number): number {
    const oldest = this.#batches.peek();
    return oldest === undefined ? 0 : Math.max(0, nowMs - oldest.sinceMs);
  }

  written(batch: number, nowMs: number): void {
    this.#batches.push({ batch, sinceMs: nowMs });
  }

  /** Marks all batches through `batch` as durable and returns the longest write time among them. */
  persisted(batch: number, nowMs: number): number {
    let longestMs = 0;
    while (this.#batches.length > 0) {
      const oldest = this.#batches.peek()!;
      if (oldest.batch > batch) break;
      const tookMs = nowMs - oldest.sinceMs;
      this.#sync.observe(tookMs);
      this.recentSyncMs = averaged(this.recentSyncMs, tookMs);
      if (tookMs > longestMs) longestMs = tookMs;
      this.#batches.shift();
    }
    return longestMs;
  }

  /** Records that the leader proposed `count` commands, ending at index `last`. */
  proposed(last: number, count: number, nowMs: number): void {
    this.#uncommitted.push({ last, count, sinceMs: nowMs });
  }

  /** Records that `count` more entries are committed, ending at index `last`. */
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

  /** Stops timing uncommitted proposals after a loss of leadership, as they may never commit. */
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
  while (runs.length > 0) {
    const oldest = runs.peek()!;
    if (oldest.last > upTo) return;
    histogram.observe(nowMs - oldest.sinceMs, oldest.count);
    runs.shift();
  }
}
