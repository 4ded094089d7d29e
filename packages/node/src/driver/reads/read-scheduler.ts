import type { Clock } from "@d-engine/core";
import { Fifo } from "../fifo.js";
import type { WaitTimer } from "../metrics/latencies.js";
import type { TurnBudget } from "../turn-budget.js";
import { expireWaiters } from "../waiter.js";
import { LongRead, type PendingRead } from "./pending-read.js";

/** Reads that came together. */
export interface ReadyReads {
  readonly waiters: readonly PendingRead[];
  /** When the first of them came; `undefined` for those that are not measured. */
  readonly sinceMs: number | undefined;
  /** The first deadline among them. */
  earliestMs: number;
}

export interface ReadLineSetup {
  readonly clock: Clock;
  readonly budget: TurnBudget;
  readonly timer: WaitTimer;
  /**
   * Whether the state is in the middle of a command: nothing is served until `run` is called after it.
   */
  readonly isHeld: () => boolean;
}

/**
 * Reads that nothing but time keeps from being served. They are served in the order in which they
 * came, as many in a turn of the event loop as its budget allows: heartbeats, votes and writes come in
 * between, however many wait. Whoever waits longer is answered from a fresher state, never an older.
 *
 * Long reads go on in parts, the one that began first before the others, and take turns with whoever is
 * next in the line. So neither waits for all of the other, and under too many long reads some are
 * answered in time, where equal shares would let all of them come too late.
 */
export class ReadScheduler {
  readonly #setup: ReadLineSetup;
  readonly #line = new Fifo<ReadyReads>();
  /** Offset of the next read in the first of the line. */
  #next = 0;
  /** Reads that have begun, and are not done. */
  readonly #long = new Fifo<PendingRead>();
  #longIsNext = false;
  #isScheduled = false;
  #slices = 0;

  constructor(setup: ReadLineSetup) {
    this.#setup = setup;
  }

  /** Whether a read that comes now has to wait for its turn. */
  get isBusy(): boolean {
    return this.#waits || this.#setup.isHeld();
  }

  /** How often reads waited for another turn. */
  get slices(): number {
    return this.#slices;
  }

  /** A read that need not be measured. */
  add(waiter: PendingRead): void {
    this.push({ waiters: [waiter], sinceMs: undefined, earliestMs: waiter.deadlineMs });
  }

  push(reads: ReadyReads): void {
    if (reads.waiters.length > 0) this.#line.push(reads);
  }

  /** Serves what there is time for in this turn, and the rest in later ones. */
  run(): void {
    if (this.#isScheduled) return;
    const { budget, isHeld } = this.#setup;
    while (this.#waits) {
      if (isHeld()) return;
      if (budget.isSpent()) {
        this.#schedule();
        return;
      }
      const reads = this.#line.peek();
      const goesOn = this.#long.length > 0 && (this.#longIsNext || reads === undefined);
      this.#longIsNext = !goesOn;
      if (goesOn) this.#continueLong();
      else if (reads !== undefined) this.#serveNext(reads);
    }
  }

  expire(nowMs: number, error: () => Error): void {
    for (const reads of this.#line) {
      if (reads.earliestMs > nowMs) continue;
      reads.earliestMs = expireWaiters(reads.waiters, nowMs, error);
    }
    if (this.#long.length > 0) expireWaiters([...this.#long], nowMs, error);
  }

  failAll(error: Error): void {
    for (let reads = this.#line.shift(); reads !== undefined; reads = this.#line.shift()) {
      for (const waiter of reads.waiters) waiter.fail(error);
    }
    this.#next = 0;
    for (let long = this.#long.shift(); long !== undefined; long = this.#long.shift()) {
      long.fail(error);
    }
  }

  /** Those who wait, and some who were served. */
  waiters(): readonly PendingRead[] {
    return [...[...this.#line].flatMap(({ waiters }) => waiters), ...this.#long];
  }

  get #waits(): boolean {
    return this.#line.length + this.#long.length > 0;
  }

  #serveNext(reads: ReadyReads): void {
    const { waiters, sinceMs } = reads;
    const waiter = waiters[this.#next] as PendingRead;
    this.#next += 1;
    if (this.#next === waiters.length) {
      this.#line.shift();
      this.#next = 0;
      const { timer } = this.#setup;
      if (sinceMs !== undefined) timer.ended(timer.nowMs() - sinceMs, waiters.length);
    }
    // Its time may be over, or its caller gone.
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
      this.#long.push(waiter);
    } catch (error) {
      waiter.fail(error);
    }
  }

  /** Does the next part of the long read that began first. */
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
