import type { Clock } from "@d-engine/core";

/** So much of a turn passes before anybody asks whether it is still the same one. */
const unnoticedMs = 2;
/** Reads of one turn; it bounds them too where a clock stands still within a turn. */
const readsMax = 10_000;

/**
 * Tells when a turn of the event loop has spent enough time on answering reads. What is answered from
 * memory needs no turn of its own: without a bound, callers that ask in a loop, or a thousand at once,
 * would keep heartbeats and timers from running until the node has lost its leadership.
 *
 * A port bounds the time for taking up requests in the same way.
 *
 * To know that a turn is over costs a callback. So that a lone cheap read does not pay for one, it is
 * asked for once in some milliseconds only.
 */
export class TurnBudget {
  readonly #clock: Clock;
  readonly #sliceMs: number;
  /** Whether the end of this turn will be noticed. */
  #isWatched = false;
  #sinceMs = Number.NEGATIVE_INFINITY;
  #reads = 0;

  constructor(clock: Clock, sliceMs: number) {
    this.#clock = clock;
    this.#sliceMs = sliceMs;
  }

  /** To be asked before each read: whether it has to wait for the next turn. */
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
