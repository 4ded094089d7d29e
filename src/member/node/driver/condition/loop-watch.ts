import type { Clock } from "../../../../base/ports/clock.ts";

/** Shorter delays are normal work and do not count as stalls. */
const delayMsMin = 100;
/** Upper limit of `owedMs`. */
const owedMsMax = 10_000;

/**
 * Measures event-loop stalls by how late the ticks are. No request is served during a stall. A
 * suspended process is indistinguishable from a stall.
 */
export class LoopWatch {
  /** Total blocked time since startup. */
  blockedMs = 0;
  readonly #clock: Clock;
  #tickedMs: number;
  #owedMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#tickedMs = clock.nowMs();
  }

  /** Returns how late this tick is, or 0 if the delay is too short to count. */
  tick(lateMs: number): number {
    const nowMs = this.#clock.nowMs();
    const elapsedMs = nowMs - this.#tickedMs;
    this.#tickedMs = nowMs;
    if (lateMs < delayMsMin) {
      this.#owedMs = Math.max(0, this.#owedMs - elapsedMs);
      return 0;
    }
    this.blockedMs += lateMs;
    this.#owedMs = Math.min(owedMsMax, this.#owedMs + lateMs);
    return lateMs;
  }

  /**
   * The time for which the loop was blocked, minus the time it has run freely since, capped at ten
   * seconds. It grows when the loop is blocked more than half of the time.
   */
  get owedMs(): number {
    return this.#owedMs;
  }
}
