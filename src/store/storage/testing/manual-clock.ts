import type { Clock, Timer } from "../../../base/ports/clock.ts";

interface Due {
  readonly atMs: number;
  readonly order: number;
  readonly callback: () => void;
}

/**
 * A clock that advances only on request. Deferred callbacks run as microtasks, so an awaiting test
 * makes progress without real timers.
 */
export class ManualClock implements Clock {
  #nowMs = 0;
  #order = 0;
  #timers: Due[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#nowMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const due: Due = { atMs: this.#nowMs + delayMs, order: this.#order++, callback };
    this.#timers.push(due);
    return {
      cancel: () => {
        this.#timers = this.#timers.filter((other) => other !== due);
      },
    };
  }

  defer(callback: () => void): void {
    queueMicrotask(callback);
  }

  /** Advances by `ms`, firing due timers in order. */
  advance(ms: number): void {
    const untilMs = this.#nowMs + ms;
    for (let next = this.#nextDue(untilMs); next !== undefined; next = this.#nextDue(untilMs)) {
      const due = next;
      this.#timers = this.#timers.filter((other) => other !== due);
      this.#nowMs = Math.max(this.#nowMs, due.atMs);
      due.callback();
    }
    this.#nowMs = untilMs;
  }

  #nextDue(untilMs: number): Due | undefined {
    const due = this.#timers.filter((timer) => timer.atMs <= untilMs);
    due.sort((a, b) => a.atMs - b.atMs || a.order - b.order);
    return due[0];
  }
}
