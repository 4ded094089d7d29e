import type { BatchId, LogIndex } from "../../base/ids.ts";
import { invariant } from "../../base/invariant.ts";

/**
 * Tracks how much of the local log is durable. Writes are acknowledged by batch number rather than
 * by index, because an index can be rewritten while an older write to it is still in flight.
 *
 * For example, batch 1 writes index 5 in term 1. A new leader replaces it, so batch 2 writes index
 * 5 in term 2. When batch 1 completes, reporting index 5 as durable would refer to an entry that is
 * only in memory.
 */
export class Durability {
  #index: LogIndex;
  #batch = 0 as BatchId;
  #pending: { readonly batch: BatchId; claim: LogIndex }[] = [];

  constructor(durableIndex: LogIndex) {
    this.#index = durableIndex;
  }

  /** Entries up to this index are on disk with the same term, or in a durable snapshot. */
  get index(): LogIndex {
    return this.#index;
  }

  /** The latest durable batch. */
  get batch(): BatchId {
    return this.#batch;
  }

  /** The number of batches issued but not yet acknowledged. */
  get pendingCount(): number {
    return this.#pending.length;
  }

  /** Records a batch sent to disk that will make the log durable up to `lastIndex`. */
  issued(batch: BatchId, lastIndex: LogIndex): void {
    const newest = this.#pending.at(-1)?.batch ?? this.#batch;
    invariant(batch > newest, () => `batch ${batch} issued after ${newest}`);
    this.#pending.push({ batch, claim: lastIndex });
  }

  /** Records a truncation, so that earlier writes no longer count from `index` onward. */
  truncatedFrom(index: LogIndex): void {
    const last = (index - 1) as LogIndex;
    if (this.#index > last) this.#index = last;
    for (const write of this.#pending) if (write.claim > last) write.claim = last;
  }

  /** Records a reset to a durable snapshot at `base`. Pending writes no longer count beyond it. */
  reset(base: LogIndex): void {
    this.truncatedFrom((base + 1) as LogIndex);
    this.#index = base;
  }

  /** Records that a durable snapshot covers the log up to `index`. */
  covered(index: LogIndex): void {
    if (index > this.#index) this.#index = index;
  }

  persisted(batch: BatchId): void {
    let done = 0;
    for (const write of this.#pending) {
      if (write.batch > batch) break;
      if (write.claim > this.#index) this.#index = write.claim;
      done++;
    }
    invariant(
      batch <= this.#batch || done > 0,
      () => `batch ${batch} acknowledged but never issued`,
    );
    if (done > 0) this.#pending.splice(0, done);
    if (batch > this.#batch) this.#batch = batch;
  }
}
