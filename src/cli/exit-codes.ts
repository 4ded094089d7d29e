/** The CLI's exit codes. Scripts may rely on them. */
export const EXIT = Object.freeze({
  ok: 0,
  /** The command failed; one line on stderr explains why. */
  failed: 1,
  /** The command-line arguments are invalid. */
  usage: 2,
  /**
   * A negative result: key, lease or backup not found, comparison failed, or `repair` or `verify`
   * found damage.
   */
  negative: 3,
  /** A write was sent but got no response, so it may or may not take effect. */
  unknown: 4,
  /** The lock or leadership was lost, and the command running under it was stopped. */
  lost: 5,
  /**
   * `start` only: a restart will fail the same way until the problem reported on stderr is fixed.
   * Supervisors do not read logs, and would otherwise restart a removed node forever.
   */
  final: 6,
});

/** A value of `EXIT`, or the exit code of a command that ran under a lock. */
export type ExitCode = number;
