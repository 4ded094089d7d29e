import type { Clock } from "../../../base/ports/clock.ts";

/**
 * Time that may pass before a callback is scheduled to detect the end of the event-loop iteration.
 */
const unnoticedMs = 2;
/** Maximum reads per iteration. This also limits reads when the clock is frozen. */
const readsMax = 10_000;

/**
 * Limits the time that one event-loop iteration spends serving reads. Reads from memory never
 * yield, so without a limit, a tight loop or a thousand concurrent callers would starve heartbeats
 * and timers until the node lost its leadership.
 *
 * Servers use the same mechanism to limit the time spent accepting requests.
 *
 * Detecting the end of an iteration costs a callback, which is scheduled only every few
 * milliseconds so that a single cheap read does not pay for it.
 */
export class TurnBudget {
  readonly #clock: Clock;
  readonly #sliceMs: number;
  /** Whether a callback is scheduled to detect the end of this iteration. */
  #isWatched = false;
  #sinceMs = Number.NEGATIVE_INFINITY;
  #reads = 0;

  constructor(clock: Clock, sliceMs: number) {
    this.#clock = clock;
    this.#sliceMs = sliceMs;
  }

  /** Call before each read. Returns true if the read must wait for the next iteration. */
  isSpent(): boolean {
    const nowMs = this.#clock.nowMs();
    this.#reads += 1;
    if (this.#isWatched) return nowMs - this.#sinceMs >= this.#sliceMs || this.#reads > readsMax;
    if (nowMs - this.#sinceMs >= unnoticedMs || this.#reads > readsMax / 2) this.#watch(nowMs);
    return false;
  }

  #watch(nowMs: number): void {
    this.#isWatched = true;
    this.#sinceMs = nowMs;
    this.#clock.defer(() => {
      this.#isWatched = false;
      this.#sinceMs = this.#clock.nowMs();
      this.#reads = 0;
    });
  }
}
