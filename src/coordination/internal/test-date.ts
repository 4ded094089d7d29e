import type { Clock, Timer } from "../../base/ports/clock.ts";

/** Fake timers do not report that they have moved `Date`, so a test date compares it this often. */
const pollMs = 10;

/** A timer that also fires when the date jumps. It is a class because each schedule holds one. */
class Alarm implements Timer {
  readonly timeMs: number;
  readonly #date: TestDate;
  readonly #callback: () => void;
  readonly #timer: Timer;

  constructor(date: TestDate, timeMs: number, delayMs: number, callback: () => void) {
    this.timeMs = timeMs;
    this.#date = date;
    this.#callback = callback;
    this.#timer = date.clock.setTimer(delayMs, this.fire.bind(this));
  }

  fire(): void {
    this.cancel();
    this.#callback();
  }

  cancel(): void {
    this.#timer.cancel();
    this.#date.forget(this);
  }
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
  readonly clock: Clock;
  readonly #alarms = new Set<Alarm>();
  #skippedMs = 0;
  #poll: Timer | undefined;

  private constructor(clock: Clock) {
    this.clock = clock;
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

  /** Calls `callback` after `delayMs`, or soon after the date has reached `timeMs` if that is earlier. */
  at(timeMs: number, delayMs: number, callback: () => void): Timer {
    const alarm = new Alarm(this, timeMs, delayMs, callback);
    this.#alarms.add(alarm);
    this.#pollIfNeeded();
    return alarm;
  }

  forget(alarm: Alarm): void {
    this.#alarms.delete(alarm);
    this.#pollIfNeeded();
  }

  #check(): void {
    const nowMs = programDateMsOf(this.clock) + this.#skippedMs;
    for (const alarm of [...this.#alarms]) {
      if (alarm.timeMs <= nowMs && this.#alarms.has(alarm)) alarm.fire();
    }
    this.#pollIfNeeded();
  }

  #pollIfNeeded(): void {
    if (this.#alarms.size === 0) {
      this.#poll?.cancel();
      this.#poll = undefined;
      return;
    }
    this.#poll ??= this.clock.setTimer(pollMs, () => {
      this.#poll = undefined;
      this.#check();
    });
  }
}
