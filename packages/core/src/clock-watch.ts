import type { Clock } from "./ports/clock.js";

/**
 * Detects when the wall clock and the monotonic clock diverge between checks. Either the wall clock
 * was set, or the machine slept while the monotonic clock stopped. After a sleep, other nodes have
 * seen more time pass, so this node's leases may have expired.
 */
export class ClockWatch {
  readonly #clock: Clock;
  readonly #jumpMs: number;
  #wallMs: number;
  #monotonicMs: number;

  constructor(clock: Clock, jumpMs: number) {
    this.#clock = clock;
    this.#jumpMs = jumpMs;
    this.#wallMs = clock.wallMs();
    this.#monotonicMs = clock.nowMs();
  }

  /** Milliseconds that the wall clock gained since the last check, or 0 within the threshold. */
  jumpMs(): number {
    const wallMs = this.#clock.wallMs();
    const monotonicMs = this.#clock.nowMs();
    const driftMs = this.#driftMs(wallMs, monotonicMs);
    this.#wallMs = wallMs;
    this.#monotonicMs = monotonicMs;
    return this.#isJump(driftMs) ? driftMs : 0;
  }

  /**
   * Whether the next check will report a jump. If so, leases must not be trusted in the meantime.
   */
  havePartedAt(nowMs: number): boolean {
    return this.#isJump(this.#driftMs(this.#clock.wallMs(), nowMs));
  }

  #driftMs(wallMs: number, monotonicMs: number): number {
    return wallMs - this.#wallMs - (monotonicMs - this.#monotonicMs);
  }

  #isJump(driftMs: number): boolean {
    return Math.abs(driftMs) > this.#jumpMs;
  }
}
