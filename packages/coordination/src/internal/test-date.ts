import type { Clock, Timer } from "@d-engine/core";

/** Fake timers do not report that they have moved `Date`, so a test date compares it this often. */
const pollMs = 10;

interface Alarm {
  readonly timeMs: number;
  readonly callback: () => void;
}

/** Returns the time that `Date.now()` shows the program, which follows fake timers. */
export function programDateMsOf(clock: Clock): number {
  return clock.wallMs() + (clock.dateShiftMs?.() ?? 0);
}

const attached = new WeakMap<Clock, TestDate>();

/**
 * The date of a clock that a test may move, by `skip` or with fake timers. It fires alarms right
 * after a jump. The clocks of a production process have none, so they never poll.
 */
export class TestDate {
  readonly #clock: Clock;
  readonly #alarms = new Set<Alarm>();
  #skippedMs = 0;
  #poll: Timer | undefined;

  private constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Gives the clock of an in-memory engine a test date that it keeps. */
  static attach(clock: Clock): TestDate {
    const date = new TestDate(clock);
    attached.set(clock, date);
    return date;
  }

  /** Returns the attached test date, or else a temporary one while fake timers are installed. */
  static of(clock: Clock): TestDate | undefined {
    return attached.get(clock) ?? (clock.dateShiftMs?.() ? new TestDate(clock) : undefined);
  }

  /** How far `skip` has moved the date of `clock` ahead of the program's `Date`. */
  static skippedMsOf(clock: Clock): number {
    const date = attached.get(clock);
    return date === undefined ? 0 : date.#skippedMs;
  }

  skip(ms: number): void {
    this.#skippedMs += ms;
    this.#check();
  }

  /** Calls `callback` soon after the date has reached `timeMs`, however it got there. */
  at(timeMs: number, callback: () => void): Timer {
    const alarm = { timeMs, callback };
    this.#alarms.add(alarm);
    this.#pollIfNeeded();
    return {
      cancel: () => {
        this.#alarms.delete(alarm);
        this.#pollIfNeeded();
      },
    };
  }

  #check(): void {
    const nowMs = programDateMsOf(this.#clock) + this.#skippedMs;
    for (const alarm of [...this.#alarms]) {
      if (alarm.timeMs <= nowMs && this.#alarms.delete(alarm)) alarm.callback();
    }
    this.#pollIfNeeded();
  }

  #pollIfNeeded(): void {
    if (this.#alarms.size === 0) {
      this.#poll?.cancel();
      this.#poll = undefined;
      return;
    }
    this.#poll ??= this.#clock.setTimer(pollMs, () => {
      this.#poll = undefined;
      this.#check();
    });
  }
}
