import type { Clock, Timer } from "../../../../base/ports/clock.ts";

interface Scheduled {
  readonly dueMs: number;
  readonly order: number;
  readonly callback: () => void;
  cancelled: boolean;
}

/**
 * A clock that moves only when a test advances it. Callbacks run in time order, with ties in
 * scheduling order. Promises settle between callbacks, so every run is deterministic.
 */
export class VirtualClock implements Clock {
  #nowMs = 1_000;
  #wallMs = 1_700_000_000_000;
  #order = 0;
  #scheduled: Scheduled[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#wallMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    this.#order += 1;
    const timer: Scheduled = {
      dueMs: this.#nowMs + Math.max(0, delayMs),
      order: this.#order,
      callback,
      cancelled: false,
    };
    this.#scheduled.push(timer);
    return {
      cancel: () => {
        timer.cancelled = true;
      },
    };
  }

  defer(callback: () => void): void {
    this.setTimer(0, callback);
  }

  /** Shifts only the wall clock, as if the system time had been changed. */
  setWall(byMs: number): void {
    this.#wallMs += byMs;
  }

  /** Moves both clocks without running callbacks, like a suspended or busy process. */
  stall(forMs: number): void {
    this.#nowMs += forMs;
    this.#wallMs += forMs;
  }

  /** Number of timers that have neither fired nor been canceled. */
  get pending(): number {
    return this.#scheduled.filter((timer) => !timer.cancelled).length;
  }

  /** Advances time, running callbacks as they become due. */
  async advance(forMs: number): Promise<void> {
    const endMs = this.#nowMs + forMs;
    await settlePromises();
    for (let next = this.#next(endMs); next !== undefined; next = this.#next(endMs)) {
      const waitMs = Math.max(0, next.dueMs - this.#nowMs);
      this.stall(waitMs);
      next.callback();
      await settlePromises();
    }
    this.stall(Math.max(0, endMs - this.#nowMs));
  }

  /** Advances time until `done()` is true. Returns false if `withinMs` passes first. */
  async advanceUntil(done: () => boolean, withinMs = 60_000): Promise<boolean> {
    const endMs = this.#nowMs + withinMs;
    await settlePromises();
    while (!done()) {
      const next = this.#next(endMs);
      if (next === undefined) return false;
      this.stall(Math.max(0, next.dueMs - this.#nowMs));
      next.callback();
      await settlePromises();
    }
    return true;
  }

  /** Runs the callbacks that are due now. */
  turn(): Promise<void> {
    return this.advance(0);
  }

  #next(endMs: number): Scheduled | undefined {
    this.#scheduled = this.#scheduled.filter((timer) => !timer.cancelled);
    let next: Scheduled | undefined;
    for (const timer of this.#scheduled) {
      if (timer.dueMs > endMs) continue;
      if (next === undefined || comesBefore(timer, next)) next = timer;
    }
    if (next !== undefined) next.cancelled = true;
    return next;
  }
}

function comesBefore(a: Scheduled, b: Scheduled): boolean {
  return a.dueMs === b.dueMs ? a.order < b.order : a.dueMs < b.dueMs;
}

/** Waits one real event-loop iteration, so that all pending promise callbacks run. */
function settlePromises(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
