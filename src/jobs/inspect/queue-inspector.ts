import type {
  FailureReport,
  FailuresOptions,
  RetryAllOptions,
  RunAllNowOptions,
} from "../api/failure-types.ts";
import type { JobDetails, QueueMinute, QueueStatus } from "../api/inspection-types.ts";
import type { JobInfo, JobState, ListOptions } from "../api/job-types.ts";
import type { SearchOptions, SearchPage } from "../api/search-types.ts";

/** The states of a job in either kind of queue. Only BullMQ has `waiting-children`. */
export type InspectedState = JobState | "waiting-children";

/** A job in either kind of queue. */
export interface InspectedJob extends Omit<JobInfo, "state"> {
  /** BullMQ's prioritized jobs count as `waiting`. */
  readonly state: InspectedState;
  /** The name of a BullMQ job. */
  readonly name?: string;
}

/** A job in either kind of queue, with its past. */
export interface InspectedDetails
  extends InspectedJob,
    Pick<JobDetails, "attemptLog" | "steps" | "unreadMessages"> {
  /** The last 100 lines that a BullMQ job has logged. */
  readonly logs?: readonly string[];
}

/**
 * The calls with which an operator examines and repairs a queue. `Queue` has them all, and describes
 * them. The console and the command line use nothing else, so they treat BullMQ's queues alike.
 */
export interface QueueInspector {
  /** The name of the queue. */
  readonly name: string;
  /** Returns the counts, workers and limits, or `undefined` if the queue has never been used. */
  status(): Promise<QueueStatus<JobState> | QueueStatus<InspectedState> | undefined>;
  /** Returns a page of the jobs in a state. With `explain`, each has its `reason`. */
  list(
    state: InspectedState,
    options?: ListOptions,
  ): Promise<{ readonly jobs: readonly InspectedJob[]; readonly next: string | undefined }>;
  /** Returns a job with its reason, attempts and children, or `undefined` if it does not exist. */
  inspect(id: string): Promise<InspectedDetails | undefined>;
  /** Groups the jobs that have failed or are backing off by their kind of error. */
  failures?(options?: FailuresOptions): Promise<FailureReport>;
  /** Finds the jobs whose id or data contains a text, and says how far it has searched. */
  search?(text: string, options?: SearchOptions<InspectedState>): Promise<SearchPage<InspectedJob>>;
  /** Returns the last 60 minutes, oldest first. */
  history(): Promise<QueueMinute[]>;
  /** Gives a failed job new attempts. Resolves to false if there is no such job. */
  retry(id: string): Promise<boolean>;
  /** Makes a delayed job wait for a worker. Resolves to false if there is no such job. */
  runNow(id: string): Promise<boolean>;
  /** Removes an unfinished job. Resolves to false if there is no such job. */
  cancel(id: string): Promise<boolean>;
  /** Removes a job in any state. Resolves to false if there is no such job. */
  remove(id: string): Promise<boolean>;
  /** Retries all failed jobs, or those of one group of `failures`, and resolves to their number. */
  retryAll(options?: RetryAllOptions): Promise<number>;
  /** Calls `runNow` for all delayed jobs, or ends only backoffs, and resolves to the number of jobs. */
  runAllNow(options?: RunAllNowOptions): Promise<number>;
  /** Removes all jobs in a state, and resolves to their number. */
  removeAll(state: InspectedState): Promise<number>;
  /** Stops all workers from starting jobs. */
  pause(): Promise<void>;
  /** Undoes `pause`. */
  resume(): Promise<void>;
}

/** Both kinds of queue have all the calls. Some are optional only for the sake of users' own stand-ins. */
export type FullInspector = Required<QueueInspector>;

/** Cancels the jobs in a state. Only a `Queue` has steps to undo, so for BullMQ that is a removal. */
export function cancelAllIn(jobs: QueueInspector, state: InspectedState): Promise<number> {
  const { cancelAll } = jobs as { cancelAll?: (state: InspectedState) => Promise<number> };
  return cancelAll === undefined ? jobs.removeAll(state) : cancelAll.call(jobs, state);
}

/** Counts the attempts that have started. `attempts` leaves out one that has given up its slot to wait. */
export function startedAttempts({
  attempts,
  waitingFor,
}: Pick<JobInfo, "attempts" | "waitingFor">): number {
  return attempts + Number(waitingFor?.some(({ kind }) => kind !== "job") ?? false);
}
