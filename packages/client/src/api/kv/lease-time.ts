import { type Clock, ClockWatch, type Timer } from "@d-engine/core";

/** How often it is looked whether the machine has slept, while somebody wants to know. */
const lookEveryMs = 250;
/** A smaller difference between the clocks is not told from the correction of one of them. */
const sleepMsMin = 100;

const ofClock = new WeakMap<Clock, LeaseTime>();

/**
 * The time of a clock and of the sleep of its machine: what the cluster has seen pass. A monotonic clock may
 * stand still while the machine is suspended, and whoever went by it would believe in a lease that
 * is another's by now. Sleep shows in the wall clock, which is set right when the machine wakes; one that
 * somebody sets ahead counts as sleep, too, and so ends leases early, never late.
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

  /** The same for all that go by one clock. */
  static of(clock: Clock): LeaseTime {
    const known = ofClock.get(clock) ?? new LeaseTime(clock);
    ofClock.set(clock, known);
    return known;
  }

  /** Milliseconds, which never go back. */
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

  /** Calls `listener` soon after each sleep; the returned function takes that back. */
  onWake(listener: () => void): () => void {
    // What went before is nothing that it would have to be told.
    this.nowMs();
    this.#listeners.add(listener);
    this.#timer ??= this.#clock.setTimer(lookEveryMs, () => this.#look());
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      this.#timer?.cancel();
      this.#timer = undefined;
    };
  }

  #look(): void {
    this.#timer = this.#clock.setTimer(lookEveryMs, () => this.#look());
    this.nowMs();
  }
}
