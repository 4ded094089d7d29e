/** The driver's source of time and timers. */
export interface Clock {
  /** Monotonic time in fractional milliseconds. */
  nowMs(): number;
  /** Unix time in milliseconds. It may jump, so it must never decide who holds a lease or leads. */
  wallMs(): number;
  /** How far fake timers have moved the program's `Date` ahead of `wallMs`. 0 if omitted. */
  dateShiftMs?(): number;
  /** Calls back once after `delayMs`, as a separate event-loop task. */
  setTimer(delayMs: number, callback: () => void): Timer;
  /** Calls back once, right after the current event-loop iteration and the work it queued. */
  defer(callback: () => void): void;
  /**
   * Like `defer`, but does not yield to other events first. Use it only for work that delays
   * nothing else. Callers fall back to `defer` if it is missing.
   */
  soon?(callback: () => void): void;
  /**
   * Keeps the process alive, which timers do not, until the returned handle is canceled. Clocks
   * without a real process omit it.
   */
  keepProcess?(): Timer;
}

export interface Timer {
  /** Prevents the callback from running. Idempotent. */
  cancel(): void;
}
