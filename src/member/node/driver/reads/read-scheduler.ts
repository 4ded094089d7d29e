import type { Clock } from "../../../../base/ports/clock.ts";
import { Fifo } from "../fifo.ts";
import type { WaitTimer } from "../metrics/latencies.ts";
import type { TurnBudget } from "../turn-budget.ts";
import { expireWaiters } from "../waiter.ts";
import { LongRead, type PendingRead } from "./pending-read.ts";

/** A batch of reads that are ready to be served. */
export interface ReadyReads {
  readonly waiters: readonly PendingRead[];
  /** When the first read arrived, or `undefined` if the batch's latency is not measured. */
  readonly sinceMs: number | undefined;
  /** The earliest deadline in the batch. */
  earliestMs: number;
}

export interface ReadSchedulerSetup {
  readonly clock: Clock;
  readonly budget: TurnBudget;
  readonly timer: WaitTimer;
  /** Whether a command is partly applied. If so, reads wait for a later call to `run`. */
  readonly isHeld: () => boolean;
}

/**
 * Schedules reads that are ready to be served. They run in arrival order, as many per event-loop
 * iteration as the budget allows, so heartbeats, votes and writes get through no matter how long
 * the queue is. A delayed read sees a newer state, never an older one.
 *
 * Long reads run in steps, oldest first, alternating with the next queued read so that neither kind
 * starves. Running the oldest first lets some long reads finish in time under overload, whereas
 * round-robin would make all of them time out.
 */
export class ReadScheduler {
  readonly #setup: ReadSchedulerSetup;
  readonly #queue = new Fifo<ReadyReads>();
  /** Offset of the next read in the first queued batch. */
  #next = 0;
  /** Long reads that have started but not finished. */
  readonly #long = new Fifo<PendingRead>();
  #longIsNext = false;
  #isScheduled = false;
  #slices = 0;

  constructor(setup: ReadSchedulerSetup) {
    this.#setup = setup;
  }

  /** Whether a new read would have to queue. */
  get isBusy(): boolean {
    return this.#hasQueued || this.#setup.isHeld();
  }

  /** Number of times that reads were deferred to a later event-loop iteration. */
  get slices(): number {
    return this.#slices;
  }

  /** Queues a single read without measuring its latency. */
  add(waiter: PendingRead): void {
    this.push({ waiters: [waiter], sinceMs: undefined, earliestMs: waiter.deadlineMs });
  }

  push(reads: ReadyReads): void {
    if (reads.waiters.length > 0) this.#queue.push(reads);
  }

  /** Serves reads until the time budget is spent, and schedules the rest. */
  run(): void {
    if (this.#isScheduled) return;
    const { budget, isHeld } = this.#setup;
    while (this.#hasQueued) {
      if (isHeld()) return;
      if (budget.isSpent()) {
        this.#schedule();
        return;
      }
      const reads = this.#queue.peek();
      const continuesLong = this.#long.length > 0 && (this.#longIsNext || reads === undefined);
      this.#longIsNext = !continuesLong;
      if (continuesLong) this.#continueLong();
      else if (reads !== undefined) this.#serveNext(reads);
    }
  }

  expire(nowMs: number, error: () => Error): void {
    for (const reads of this.#queue) {
      if (reads.earliestMs > nowMs) continue;
      reads.earliestMs = expireWaiters(reads.waiters, nowMs, error);
    }
    if (this.#long.length > 0) expireWaiters([...this.#long], nowMs, error);
  }

  failAll(error: Error): void {
    for (let reads = this.#queue.shift(); reads !== undefined; reads = this.#queue.shift()) {
      for (const waiter of reads.waiters) waiter.fail(error);
    }
    this.#next = 0;
    for (let long = this.#long.shift(); long !== undefined; long = this.#long.shift()) {
      long.fail(error);
      long.releaseView?.();
    }
  }

  /** Returns the queued reads, possibly including some that were already served. */
  waiters(): readonly PendingRead[] {
    return [...[...this.#queue].flatMap(({ waiters }) => waiters), ...this.#long];
  }

  get #hasQueued(): boolean {
    return this.#queue.length + this.#long.length > 0;
  }

  #serveNext(reads: ReadyReads): void {
    const { waiters, sinceMs } = reads;
    const waiter = waiters[this.#next] as PendingRead;
    this.#next += 1;
    if (this.#next === waiters.length) {
      this.#queue.shift();
      this.#next = 0;
      const { timer } = this.#setup;
      if (sinceMs !== undefined) timer.ended(timer.nowMs() - sinceMs, waiters.length);
    }
    // The read may have timed out or been aborted.
    if (waiter.open) this.#serve(waiter);
  }

  #serve(waiter: PendingRead): void {
    try {
      const value = waiter.serve();
      if (!(value instanceof LongRead)) {
        waiter.complete(value);
        return;
      }
      waiter.steps = value.steps;
      waiter.releaseView = value.hold?.();
      this.#long.push(waiter);
    } catch (error) {
      waiter.fail(error);
    }
  }

  /** Runs the next step of the oldest long read. */
  #continueLong(): void {
    const waiter = this.#long.peek() as PendingRead;
    try {
      const step = waiter.open ? waiter.steps?.next() : undefined;
      if (step !== undefined && !step.done) return;
      if (step !== undefined) waiter.complete(step.value);
    } catch (error) {
      waiter.fail(error);
    }
    this.#long.shift();
    waiter.releaseView?.();
  }

  #schedule(): void {
    this.#isScheduled = true;
    this.#slices += 1;
    this.#setup.clock.defer(() => {
      this.#isScheduled = false;
      this.run();
    });
  }
}
