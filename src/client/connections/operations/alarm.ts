import type { Clock, Timer } from "../../../base/ports/clock.ts";

/**
 * A single timer that fires at the earliest of many deadlines. Obsolete deadlines are not removed,
 * because a spurious wakeup costs less than removal.
 */
export class Alarm {
  readonly #clock: Clock;
  readonly #ring: () => void;
  #dueMs = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(clock: Clock, ring: () => void) {
    this.#clock = clock;
    this.#ring = ring;
  }

  /** Ensures that the alarm fires by `deadlineMs` (clock time), or shortly after. */
  set(deadlineMs: number): void {
    if (deadlineMs >= this.#dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = deadlineMs;
    const delayMs = Math.max(0, Math.ceil(deadlineMs - this.#clock.nowMs()));
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.clear();
      this.#ring();
    });
  }

  clear(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#dueMs = Number.POSITIVE_INFINITY;
  }
}
