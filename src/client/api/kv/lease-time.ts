import { ClockWatch } from "../../../base/clock-watch.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";

/** The shortest interval between checks for a system suspend while there are listeners. */
const pollIntervalMs = 250;
/** Smaller clock jumps cannot be distinguished from ordinary clock corrections. */
const sleepMsMin = 100;

const byClock = new WeakMap<Clock, LeaseTime>();

/**
 * Monotonic time plus time spent in system suspend, which approximates the time that has passed for
 * the cluster. A monotonic clock may stop during suspend, so a lease holder relying on it alone
 * could keep trusting an expired lease.
 *
 * A suspend is detected as a forward jump of the wall clock. Setting the clock ahead counts too,
 * which can only end leases early, never late.
 * @internal
 */
export class LeaseTime {
  readonly #clock: Clock;
  readonly #watch: ClockWatch;
  /** The polling interval that each listener needs. */
  readonly #listeners = new Map<() => void, number>();
  #intervalMs = Number.POSITIVE_INFINITY;
  #sleptMs = 0;
  #timer: Timer | undefined;

  private constructor(clock: Clock) {
    this.#clock = clock;
    this.#watch = new ClockWatch(clock, sleepMsMin);
  }

  /** Returns the shared instance for `clock`. */
  static of(clock: Clock): LeaseTime {
    let time = byClock.get(clock);
    if (time === undefined) {
      time = new LeaseTime(clock);
      byClock.set(clock, time);
    }
    return time;
  }

  /** Returns the time in milliseconds. Never decreases. */
  nowMs(): number {
    const jumpMs = this.#watch.jumpMs();
    if (jumpMs > 0) {
      this.#sleptMs += jumpMs;
      this.#clock.defer(() => {
        for (const listener of [...this.#listeners.keys()]) listener();
      });
    }
    return this.#watch.checkedMs + this.#sleptMs;
  }

  /** Calls `listener` within `withinMs` of each resume from suspend. Returns an unsubscribe function. */
  onWake(listener: () => void, withinMs = pollIntervalMs): () => void {
    // Consume any earlier clock jump, which does not concern the new listener.
    this.nowMs();
    const intervalMs = Math.max(pollIntervalMs, withinMs);
    this.#listeners.set(listener, intervalMs);
    if (intervalMs < this.#intervalMs) this.#pollAfter(intervalMs);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      this.#timer?.cancel();
      this.#intervalMs = Number.POSITIVE_INFINITY;
    };
  }

  #pollAfter(intervalMs: number): void {
    this.#timer?.cancel();
    this.#intervalMs = intervalMs;
    this.#timer = this.#clock.setTimer(intervalMs, () => this.#poll());
  }

  #poll(): void {
    let intervalMs = Number.POSITIVE_INFINITY;
    for (const neededMs of this.#listeners.values()) {
      intervalMs = Math.min(intervalMs, neededMs);
      if (intervalMs === pollIntervalMs) break;
    }
    this.#pollAfter(intervalMs);
    this.nowMs();
  }
}
