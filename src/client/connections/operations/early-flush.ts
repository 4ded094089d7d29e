import type { Clock } from "../../../base/ports/clock.ts";

/** Fewer calls than this are not worth a message of their own. */
const callsMin = 8;
/**
 * Calls are sent once making them has taken this share of a round trip. With half of it, locks on a
 * slow disk lose a sixth of their rate, because each part of a burst waits for its own sync.
 */
const roundTripShare = 1 / 8;

/**
 * Decides when the first part of a burst of calls goes out before the event-loop iteration ends.
 * The node then works on that part while this process prepares the next. Otherwise the two would
 * take turns, and each would be idle half of the time.
 */
export class EarlyFlush {
  readonly #clock: Pick<Clock, "nowMs">;
  #roundTripMs = Number.POSITIVE_INFINITY;
  /** The call whose round trip is being timed. */
  #timed: object | undefined;
  #sentMs = 0;
  #unsent = 0;
  #firstMs = 0;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /** Counts a new call, and returns whether the calls since the last flush should be sent now. */
  added(nowMs: number): boolean {
    if (this.#unsent++ === 0) this.#firstMs = nowMs;
    return this.#unsent >= callsMin && nowMs - this.#firstMs > roundTripShare * this.#roundTripMs;
  }

  flushed(): void {
    this.#unsent = 0;
  }

  sent(call: object): void {
    if (this.#timed !== undefined) return;
    this.#timed = call;
    this.#sentMs = this.#clock.nowMs();
  }

  ended(call: object): void {
    if (call !== this.#timed) return;
    this.#timed = undefined;
    this.#roundTripMs = this.#clock.nowMs() - this.#sentMs;
  }
}
