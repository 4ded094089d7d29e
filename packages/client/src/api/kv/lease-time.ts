import { type Clock, ClockWatch, type Timer } from "@d-engine/core";

/** How often to check for a system suspend while there are listeners. */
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
  readonly #listeners = new Set<() => void>();
  #sleptMs = 0;
  #timer: Timer | undefined;

  private constructor(clock: Clock) {
    this.#clock = clock;
    this.#watch = new ClockWatch(clock, sleepMsMin);
  }

  /** Returns the shared instance for `clock`. */
  static of(clock: Clock): LeaseTime {
    const known = byClock.get(clock) ?? new LeaseTime(clock);
    byClock.set(clock, known);
    return known;
  }

  /** Returns the time in milliseconds. Never decreases. */
  nowMs(): number {
    const jumpMs = this.#watch.jumpMs();
    if (jumpMs > 0) {
      this.#sleptMs += jumpMs;
      this.#clock.defer(() => {
        for (const listener of [...this.#listeners]) listener();
      });
    }
    return this.#clock.nowMs() + this.#sleptMs;
  }

  /** Calls `listener` shortly after each resume from suspend. Returns an unsubscribe function. */
  onWake(listener: () => void): () => void {
    // Consume any earlier clock jump, which does not concern the new listener.
    this.nowMs();
    this.#listeners.add(listener);
    this.#timer ??= this.#clock.setTimer(pollIntervalMs, () => this.#poll());
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    };
  }

  #poll(): void {
    this.#timer = this.#clock.setTimer(pollIntervalMs, () => this.#poll());
    this.nowMs();
  }
}
