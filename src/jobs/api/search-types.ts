import type { JobInfo, JobState, ListOptions } from "./job-types.ts";

/** Options for `search`. */
export interface SearchOptions<State extends string = JobState>
  extends Omit<ListOptions, "group" | "only" | "failure"> {
  /**
   * Searches only the jobs in this state, in the order of `list`.
   * @defaultValue all jobs, by descending id
   */
  readonly state?: State;
}

/** The result of `search`. It can have no jobs and still have a `next`. */
export interface SearchPage<Job = JobInfo> {
  /** The matches that this call has found. */
  readonly jobs: readonly Job[];
  /** How many of the `total` jobs this call and the earlier ones have searched. */
  readonly scanned: number;
  /** The number of jobs in the queue, or in `state`. */
  readonly total: number;
  /** Pass this as `after` to search on. `undefined` if the search has reached the end. */
  readonly next: string | undefined;
}
