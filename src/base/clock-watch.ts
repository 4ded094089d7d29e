import type { Clock } from "./ports/clock.ts";

/**
 * Detects when the wall clock and the monotonic clock diverge between checks. Either the wall clock
 * was set, or the machine slept while the monotonic clock stopped. After a sleep, other nodes have
 * seen more time pass, so this node's leases may have expired.
 */
export class ClockWatch {
  readonly #clock: Clock;
  readonly #jumpMs: number;
  #wallMs: number;
  /** The monotonic time of the last check. */
  checkedMs: number;

  constructor(clock: Clock, jumpMs: number) {
    this.#clock = clock;
    this.#jumpMs = jumpMs;
    this.#wallMs = clock.wallMs();
    this.checkedMs = clock.nowMs();
  }

  /** Milliseconds that the wall clock gained since the last check, or 0 within the threshold. */
  jumpMs(): number {
    const wallMs = this.#clock.wallMs();
    const monotonicMs = this.#clock.nowMs();
    const jumpMs = this.#jumpAt(wallMs, monotonicMs);
    this.#wallMs = wallMs;
    this.checkedMs = monotonicMs;
    return jumpMs;
  }

  /**
   * Whether the next check will report a jump. If so, leases must not be trusted in the meantime.
   */
  havePartedAt(nowMs: number): boolean {
    return this.#jumpAt(this.#clock.wallMs(), nowMs) !== 0;
  }

  #jumpAt(wallMs: number, monotonicMs: number): number {
    const driftMs = wallMs - this.#wallMs - (monotonicMs - this.checkedMs);
    return Math.abs(driftMs) > this.#jumpMs ? driftMs : 0;
  }
}
