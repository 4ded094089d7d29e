import type { CallOptions } from "../../client/api/client-types.ts";
import type { ChangeOptions, JobOptions } from "./job-types.ts";

/** Options for `Queue.schedule`. Those of `add` apply to each job of the schedule. */
export interface JobScheduleOptions
  extends ChangeOptions,
    Pick<JobOptions, "priority" | "group" | "attempts" | "backoff" | "timeoutMs"> {
  /**
   * The time zone of the expression, for example `Europe/Berlin`.
   * @defaultValue "UTC"
   */
  readonly timezone?: string;
  /**
   * What to do with times that were missed, because the queue had no worker or was full. `run` adds one
   * job for the latest of them, unless a later time is due anyway. `skip` adds none.
   * @defaultValue "skip"
   */
  readonly missed?: "run" | "skip";
  /**
   * How late a worker may notice a time, in milliseconds, before it counts as missed.
   * @defaultValue 60000
   */
  readonly graceMs?: number;
}

/** A stored schedule. Times are in milliseconds since the epoch. */
export interface JobSchedule<Data = unknown> {
  readonly id: string;
  readonly cron: string;
  readonly timezone: string;
  readonly missed: "run" | "skip";
  readonly graceMs: number;
  /** The data, group and priority of its jobs. */
  readonly data: Data;
  readonly group: string | undefined;
  readonly priority: number;
  readonly isPaused: boolean;
  /** The next time. `undefined` while the schedule is paused. It is in the past if no worker has come. */
  readonly nextAt: number | undefined;
  /** The time of the latest job, and that job's id. */
  readonly lastAt: number | undefined;
  readonly lastJobId: string | undefined;
  /** The latest time that was missed, and got no job. */
  readonly missedAt: number | undefined;
}

/** Options for `Queue.schedules`. */
export interface SchedulesOptions extends CallOptions {
  /**
   * The maximum number of schedules, from 1 to 1,000. A page also ends after 2 MiB of data.
   * @defaultValue 100
   */
  readonly limit?: number;
  /** The `next` of the previous page, or any id after which to start. */
  readonly after?: string;
}

/** A page of schedules. */
export interface SchedulePage<Data = unknown> {
  readonly schedules: readonly JobSchedule<Data>[];
  /** Pass this as `after` to get the next page. `undefined` on the last page. */
  readonly next: string | undefined;
}
