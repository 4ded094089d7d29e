/** One run of a schedule. */
export interface ScheduledRun {
  /** The scheduled time of this run, which may be well in the past. */
  readonly at: Date;
  /** Whether the run is starting more than `graceMs` late, or is a retry of an unfinished run. */
  readonly isLate: boolean;
  /** True if `runScheduleNow` asked for this run. `at` is then the time at which it started. */
  readonly isManual?: boolean;
  /** The fencing token, which is higher than that of every earlier run. */
  readonly token: number;
  /** Aborts when another process may start the next run, or when the schedule is closed. */
  readonly signal: AbortSignal;
}
