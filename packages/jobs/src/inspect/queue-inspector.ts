import type { JobDetails, QueueMinute, QueueStatus } from "../api/inspection-types.js";
import type { JobInfo, JobState, ListOptions } from "../api/job-types.js";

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
export interface InspectedDetails extends InspectedJob, Pick<JobDetails, "attemptLog" | "steps"> {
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
  /** Retries all failed jobs, and resolves to their number. */
  retryAll(): Promise<number>;
  /** Calls `runNow` for all delayed jobs, and resolves to their number. */
  runAllNow(): Promise<number>;
  /** Removes all jobs in a state, and resolves to their number. */
  removeAll(state: InspectedState): Promise<number>;
  /** Stops all workers from starting jobs. */
  pause(): Promise<void>;
  /** Undoes `pause`. */
  resume(): Promise<void>;
}

/** Counts the attempts that have started. `attempts` leaves out one that has given up its slot to wait. */
export function startedAttempts({
  attempts,
  waitingFor,
}: Pick<JobInfo, "attempts" | "waitingFor">): number {
  return attempts + Number(waitingFor?.some(({ kind }) => kind !== "job") ?? false);
}
