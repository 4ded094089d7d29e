import type { Clock, Timer } from "../../../src/base/ports/clock.ts";
import type { VirtualClock } from "../../../src/member/node/driver/testing/virtual-clock.ts";

interface Due {
  readonly callback: () => void;
  /** Deadline on the process's own clock. */
  readonly atMs: number;
  timer: Timer | undefined;
  cancelled: boolean;
}

/**
 * One process's view of the shared virtual clock. While the process is stopped, time advances but
 * no timers fire, as under SIGSTOP or with a blocked event loop. While its machine sleeps,
 * monotonic time stops too, which delays its timers.
 */
export class ClientClock implements Clock {
  /** Offset of this machine's wall clock. */
  aheadMs = 0;
  readonly #shared: VirtualClock;
  readonly #waiting = new Set<Due>();
  #stopped = false;
  #due: Due[] = [];
  #sleptMs = 0;
  #sleepsSinceMs: number | undefined;

  constructor(shared: VirtualClock) {
    this.#shared = shared;
  }

  nowMs(): number {
    return (this.#sleepsSinceMs ?? this.#shared.nowMs()) - this.#sleptMs;
  }

  wallMs(): number {
    return this.#shared.wallMs() + this.aheadMs;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const due: Due = { callback, atMs: this.nowMs() + delayMs, timer: undefined, cancelled: false };
    this.#waiting.add(due);
    if (this.#sleepsSinceMs === undefined) this.#arm(due, delayMs);
    return {
      cancel: () => {
        due.cancelled = true;
        due.timer?.cancel();
        this.#waiting.delete(due);
      },
    };
  }

  defer(callback: () => void): void {
    this.setTimer(0, callback);
  }

  stop(): void {
    this.#stopped = true;
  }

  /**
   * Fires each overdue timer in its own event-loop iteration, in the order that `arrange` returns.
   */
  resume(arrange: <T>(due: T[]) => T[] = (due) => due): void {
    this.#stopped = false;
    const due = arrange(this.#due);
    this.#due = [];
    for (const one of due) this.#arm(one, 0);
  }

  /** Suspends the machine. */
  sleep(): void {
    this.#sleepsSinceMs ??= this.#shared.nowMs();
    for (const { timer } of this.#waiting) timer?.cancel();
  }

  wake(): void {
    const nowMs = this.nowMs();
    this.#sleptMs = this.#shared.nowMs() - nowMs;
    this.#sleepsSinceMs = undefined;
    for (const due of this.#waiting) this.#arm(due, due.atMs - nowMs);
  }

  #arm(due: Due, delayMs: number): void {
    due.timer = this.#shared.setTimer(delayMs, () => this.#fire(due));
  }

  #fire(due: Due): void {
    this.#waiting.delete(due);
    if (due.cancelled) return;
    if (this.#stopped) this.#due.push(due);
    else due.callback();
  }
}
