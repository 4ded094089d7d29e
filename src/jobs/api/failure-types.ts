import type { CallOptions } from "../../client/api/client-types.ts";
import type { JobError } from "./job-types.ts";

/** The jobs that have the same kind of error in the same step. Times are in milliseconds since the epoch. */
export interface FailureGroup {
  /** Pass this as `failure` to `list`, `retryAll` or `runAllNow`. It may change with a new release. */
  readonly key: string;
  /** `undefined` if the error was thrown outside a step. */
  readonly step: string | undefined;
  /** The error's name. For a `StepFailedError`, this and the next three fields describe its cause. */
  readonly name: string;
  /** The error's `code` or HTTP status, if it has one as a property. */
  readonly code: string | undefined;
  /** The start of the message, with `*` in place of ids, numbers, addresses and quoted words. */
  readonly pattern: string;
  /** The code of the error's cause, or else the pattern of its message. */
  readonly cause: string | undefined;
  /** The number of jobs that have no attempt left. */
  readonly failed: number;
  /** The number of jobs that wait for their next attempt. */
  readonly backingOff: number;
  /**
   * The earliest such failure whose time these jobs still store. For a step that backs off after
   * several of its own `attempts`, that is the start of the step.
   */
  readonly firstAt: number;
  /** The latest such failure. */
  readonly lastAt: number;
  /** The job that has failed last, with its whole error. */
  readonly example: { readonly id: string; readonly error: JobError };
}

/** The result of `failures`. */
export interface FailureReport {
  /** Up to 100 groups, largest first. A job is in several if several of its steps back off. */
  readonly groups: readonly FailureGroup[];
  /** The number of further groups among the scanned jobs. */
  readonly omittedGroups: number;
  /** How many of the `total` jobs the groups cover. */
  readonly scanned: number;
  /** The number of failed and delayed jobs, including planned delays. */
  readonly total: number;
  /** False if the scan has reached a limit. The counts are then lower bounds. */
  readonly isComplete: boolean;
}

/** Options for `failures`. */
export interface FailuresOptions extends CallOptions {
  /**
   * How many failed jobs to read, newest first, and how many jobs that back off, from 1 to 100,000. The
   * scan passes over up to ten times as many planned delays. It stops early if errors are very long.
   * @defaultValue 2000
   */
  readonly limit?: number;
}

/** Options for the calls that change many jobs, such as `removeAll`. */
export interface BulkOptions {
  /** Changes only the jobs that were added with this `group`. If the option is present, it must not be `undefined`. */
  readonly group?: string;
}

/** Options for `retryAll`. */
export interface RetryAllOptions extends BulkOptions {
  /** Changes only the jobs of one group of `failures`, by its `key`. That includes jobs beyond its scan. */
  readonly failure?: string;
}

/** Options for `runAllNow`. */
export interface RunAllNowOptions extends RetryAllOptions {
  /** Ends only the waits that follow a failed attempt of a job or a step. `failure` implies it. */
  readonly only?: "backoff";
}
