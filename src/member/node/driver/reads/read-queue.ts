import type { LogIndex, RequestId } from "../../../../base/ids.ts";
import { invariant } from "../../../../base/invariant.ts";
import type { CancelSignal } from "../../../../base/ports/cancel-signal.ts";
import { expireWaiters, type Gauge } from "../waiter.ts";
import { PendingRead } from "./pending-read.ts";
import type { ReadScheduler } from "./read-scheduler.ts";

interface ReadBatch {
  waiters: PendingRead[];
  earliestMs: number;
  /** When the first read of the batch arrived. */
  sinceMs: number;
  /**
   * The read index, which must be applied before serving. `undefined` until the core returns it.
   */
  index: LogIndex | undefined;
}

/**
 * Pending linearizable reads. Reads are batched, each batch requests one read index from the core,
 * and the batch goes to the scheduler once that index is applied. A read never joins a batch that
 * has already made its request, because the index could predate a write that was acknowledged
 * before the read began.
 *
 * Callers of `add` enforce the size limit through `gauge`.
 */
export class ReadQueue {
  readonly #requestsMax: number;
  readonly #gauge: Gauge;
  readonly #scheduler: ReadScheduler;
  readonly #nowMs: () => number;
  #open: ReadBatch = newBatch();
  readonly #asked = new Map<RequestId, ReadBatch>();
  #confirmed: ReadBatch[] = [];

  /** `requestsMax` limits read-index requests in flight. Later reads wait and are batched. */
  constructor(requestsMax: number, gauge: Gauge, line: ReadScheduler, nowMs: () => number) {
    this.#requestsMax = requestsMax;
    this.#gauge = gauge;
    this.#scheduler = line;
    this.#nowMs = nowMs;
  }

  /** Whether a read-index request is needed and allowed. */
  get wantsIndex(): boolean {
    return this.#open.waiters.length > 0 && this.#asked.size < this.#requestsMax;
  }

  add(serve: () => unknown, deadlineMs: number, signal: CancelSignal | undefined): PendingRead {
    const waiter = new PendingRead(this.#gauge, deadlineMs, serve, signal);
    if (this.#open.waiters.length === 0) this.#open.sinceMs = this.#nowMs();
    this.#open.waiters.push(waiter);
    if (deadlineMs < this.#open.earliestMs) this.#open.earliestMs = deadlineMs;
    return waiter;
  }

  /** Closes the open batch under `requestId`. Later reads start a new batch. */
  ask(requestId: RequestId): void {
    this.#asked.set(requestId, this.#open);
    this.#open = newBatch();
  }

  /** Handles the core's response. The batch is served as soon as `index` is applied. */
  confirmed(requestId: RequestId, index: LogIndex, applied: LogIndex): void {
    const batch = this.#answered(requestId);
    if (index <= applied) {
      this.#scheduler.push(batch);
      this.#scheduler.run();
    } else {
      batch.index = index;
      this.#confirmed.push(batch);
    }
  }

  refused(requestId: RequestId, error: Error): void {
    fail(this.#answered(requestId), error);
  }

  applied(upTo: LogIndex): void {
    if (this.#confirmed.length > 0) this.#release(upTo);
    this.#scheduler.run();
  }

  expire(nowMs: number, error: () => Error): void {
    for (const batch of this.#batches()) {
      if (batch.earliestMs > nowMs) continue;
      batch.earliestMs = expireWaiters(batch.waiters, nowMs, error);
      // A batch may wait a long time for its response, so release the reads that have settled.
      batch.waiters = batch.waiters.filter((waiter) => waiter.open);
    }
    this.#confirmed = this.#confirmed.filter((batch) => batch.waiters.length > 0);
  }

  waiters(): readonly PendingRead[] {
    return this.#batches().flatMap((batch) => batch.waiters);
  }

  failAll(error: Error): void {
    const all = this.#batches();
    this.#open = newBatch();
    this.#asked.clear();
    this.#confirmed = [];
    for (const batch of all) fail(batch, error);
  }

  #release(upTo: LogIndex): void {
    const ready = this.#confirmed.filter(
      (batch) => batch.index !== undefined && batch.index <= upTo,
    );
    if (ready.length === 0) return;
    this.#confirmed = this.#confirmed.filter((batch) => !ready.includes(batch));
    for (const batch of ready) this.#scheduler.push(batch);
  }

  #batches(): ReadBatch[] {
    return [this.#open, ...this.#asked.values(), ...this.#confirmed];
  }

  #answered(requestId: RequestId): ReadBatch {
    const batch = this.#asked.get(requestId);
    invariant(batch !== undefined, () => `duplicate response for read ${requestId}`);
    this.#asked.delete(requestId);
    return batch;
  }
}

function newBatch(): ReadBatch {
  return { waiters: [], earliestMs: Number.POSITIVE_INFINITY, sinceMs: 0, index: undefined };
}

function fail(batch: ReadBatch, error: Error): void {
  for (const waiter of batch.waiters) waiter.fail(error);
}
