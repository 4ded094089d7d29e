import type { JobError, JobInfo, JobReason, JobState, JobWorker } from "./job-types.ts";

/** An attempt that has started. Times are in milliseconds since the epoch. */
export interface AttemptInfo {
  /** Counts from 1, and starts again after `retry`. */
  readonly attempt: number;
  /** `undefined` if the time was not recorded. */
  readonly startedAt: number | undefined;
  /** `undefined` while the attempt runs, or if the time was not recorded. */
  readonly endedAt: number | undefined;
  /** Set if the attempt has failed. */
  readonly error: JobError | undefined;
}

/** A step, sleep, signal, message or set of children of a job. Times are in milliseconds since the epoch. */
export interface StepInfo {
  /** The method of the job that has made the entry. A signal also gets one when it is sent early. */
  readonly kind: "step" | "sleep" | "signal" | "children";
  /** Set for a `signal` that is a call of `receive`. */
  readonly isMessage?: true;
  /** Set for a `step` that is the undo of another. Its name is like `undo charge`. */
  readonly isUndo?: true;
  /** The name that the handler has given to the step. */
  readonly name: string;
  /**
   * A step appears once it has returned or failed. It is `waiting` between its attempts. A
   * step or wait is `abandoned` if the job has finished without it, or was canceled gracefully.
   */
  readonly state: "waiting" | "done" | "timed-out" | "failed" | "abandoned";
  /** When the handler reached the step. `undefined` for a signal that came before that. */
  readonly startedAt: number | undefined;
  /** When the step ended. */
  readonly endedAt: number | undefined;
  /** The deadline of a wait, or the time of a step's next attempt. */
  readonly until: number | undefined;
  /** The result of a step, or the value of a signal or message. */
  readonly result?: unknown;
  /** The last error of a step that has failed or is waiting for its next attempt. */
  readonly error?: JobError;
  /** How many attempts of the step have ended. Set only if one of them has failed. */
  readonly attempts?: number;
  /** The number of children in each state, and up to 50 of them, unfinished and failed ones first. */
  readonly children?: {
    readonly unfinished: number;
    readonly completed: number;
    readonly failed: number;
    readonly jobs: readonly ChildInfo[];
  };
}

/** A child of a job. */
export interface ChildInfo {
  /** The name of the child's queue. */
  readonly queue: string;
  /** The child's id in that queue. */
  readonly id: string;
  /** A canceled child counts as `failed`. */
  readonly state: "unfinished" | "completed" | "failed";
  /** When the child ended, in milliseconds since the epoch. */
  readonly endedAt: number | undefined;
  /** The name and message of the error of a failed child. */
  readonly error: JobError | undefined;
}

/** A job with its past, as `inspect` returns it. */
export interface JobDetails<Data = unknown, Result = unknown> extends JobInfo<Data, Result> {
  /** The latest attempts, oldest first. Up to ten failed ones are kept, and fewer if errors are long. */
  readonly attemptLog: readonly AttemptInfo[];
  /** The steps in the order in which the handler reached them. */
  readonly steps: readonly StepInfo[];
  /** The values of the messages that the job has not received, in order. Set only if there are any. */
  readonly unreadMessages?: readonly unknown[];
}

/** A registered worker. */
export interface WorkerInfo extends JobWorker {
  /** How many jobs the worker runs at once, or `undefined` if it has not reported that. */
  readonly slots: number | undefined;
  /** The `limiter` of a BullMQ worker, if it has one. */
  readonly rate?: { readonly max: number; readonly perMs: number };
}

/** The state of a queue. Times are in milliseconds since the epoch. */
export interface QueueStatus<State extends string = JobState> {
  /** The name of the queue. */
  readonly name: string;
  /** The number of jobs in each state. */
  readonly counts: { readonly [One in State]: number };
  /** How many of the delayed jobs wait after a failed attempt of the job or of a step. */
  readonly backingOff?: number;
  /**
   * Set if `backingOff` is only a lower bound. The count starts with the jobs that are due first, and
   * may stop after 10,000 jobs, or after 1,000 planned delays in a row.
   */
  readonly isBackingOffPartial?: true;
  /** The active job that has held its slot longest, and the oldest of its `runningSteps`. */
  readonly longestRunning?: {
    readonly id: string;
    readonly startedAt: number;
    readonly step?: string;
    readonly stepStartedAt?: number;
  };
  /** True after `pause`, and while a handler has paused the queue with `RetryLater`. */
  readonly isPaused: boolean;
  /** The number of workers in all processes. */
  readonly workerCount: number;
  /** Up to 100 of the workers. */
  readonly workers: readonly WorkerInfo[];
  /** The stored limits. `null` means no limit. */
  readonly limits: {
    readonly concurrency: number | null;
    readonly rate: { readonly max: number; readonly perMs: number } | null;
    readonly groupConcurrency: number | null;
    /** Set only if groups have a rate limit. */
    readonly groupRate?: { readonly max: number; readonly perMs: number };
    readonly jobsMax: number | null;
  };
  /** The number of stored schedules. Set only if there are any. */
  readonly schedules?: number;
  /** Since when the oldest waiting job has waited. */
  readonly oldestWaitingAt: number | undefined;
  /** When the newest of the failed jobs failed. */
  readonly lastFailedAt: number | undefined;
  /** How many of the failed jobs could not undo their steps. Set only if there are any. */
  readonly failedUndos?: number;
  /** Why the next job does not start. `undefined` if no job is waiting, and no job or schedule is overdue. */
  readonly reason: JobReason | undefined;
}

/** One minute in the life of a queue. */
export interface QueueMinute {
  /** The start of the minute, in milliseconds since the epoch. */
  readonly at: number;
  /** The number of jobs that completed in this minute. */
  readonly completed: number;
  /** The number of jobs that ran out of attempts in this minute. */
  readonly failed: number;
  /** The number of failed attempts of jobs and steps in this minute, including those in `failed`. */
  readonly failedAttempts?: number;
  /** The number of waiting jobs near the end of the minute. `undefined` if it is not known. */
  readonly waiting: number | undefined;
  /** How long the jobs that started in this minute had waited on average. `undefined` if none did. */
  readonly waitMs: number | undefined;
}
