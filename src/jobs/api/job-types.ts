import type { CallOptions } from "../../client/api/client-types.ts";
import type { Transaction } from "../../coordination/transact/transaction.ts";
import type { Validator } from "../../coordination/validate/validator.ts";

/**
 * The state of a job. A job that is held back by its group counts as `waiting`. One that sleeps, or
 * waits for a signal, a message or its children, counts as `delayed`.
 */
export type JobState = "waiting" | "delayed" | "active" | "completed" | "failed";

/** Options for `queue`. */
export interface QueueOptions<Data> {
  /**
   * Validates a job's data, both in `add` and before the handler runs. Stored data that it rejects
   * fails the job without a retry.
   */
  readonly check?: Validator<Data>;
  /** Another name for `check`. */
  readonly schema?: Validator<Data>;
  /** Options for the jobs that this object adds. A job's own options replace them one by one. */
  readonly defaults?: JobDefaults;
}

/** The options that a queue can give to all its jobs. */
export type JobDefaults = Pick<
  JobOptions,
  "delayMs" | "priority" | "attempts" | "backoff" | "timeoutMs"
>;

/** The options of one job. */
export interface JobOptions {
  /**
   * The job's id, up to 400 bytes. `add` does nothing while the queue has a job with this id, even
   * a finished job that it still keeps.
   * @defaultValue a new, unique id
   */
  readonly id?: string;
  /** Refuses `id` for this many milliseconds after the job finishes, even if it is removed. */
  readonly uniqueForMs?: number;
  /**
   * A key of up to 400 bytes. If a job with this key has not started yet, `add` replaces that job's
   * data and adds no job. If a job with this key is running, the new job waits until the running
   * job has ended. Cannot be combined with `id`.
   */
  readonly dedupe?: string;
  /** With `dedupe`: starts the job once no `add` with its key has come for this many milliseconds. */
  readonly debounceMs?: number;
  /**
   * With `debounceMs`: starts the job at the latest this many milliseconds after the first `add`.
   * @defaultValue ten times `debounceMs`
   */
  readonly debounceMaxMs?: number;
  /** Milliseconds from now until the job may start. Cannot be combined with `runAt`. */
  readonly delayMs?: number;
  /** The time at which the job may start, by the workers' clocks. */
  readonly runAt?: Date | number;
  /**
   * Jobs with a lower number start first. An integer from -1,000,000 to 1,000,000.
   * @defaultValue 0
   */
  readonly priority?: number;
  /**
   * Jobs of one group start in the order in which they were added or became due, and run one at a time
   * unless the setting `group` allows more. Groups take turns. Up to 400 bytes.
   */
  readonly group?: string;
  /**
   * How many times the job may run before it counts as failed, from 1 to 1,000,000.
   * @defaultValue 5
   */
  readonly attempts?: number;
  /**
   * The delay before a retry, in milliseconds. The delay starts at `firstMs` and doubles with each
   * retry, up to `maxMs`. Each delay is shortened by a random amount of up to half. With `fixedMs`
   * instead, every delay is exactly `fixedMs`.
   * @defaultValue 1 second to 1 hour
   */
  readonly backoff?: {
    readonly firstMs?: number;
    readonly maxMs?: number;
    readonly fixedMs?: number;
  };
  /**
   * Aborts `job.signal` and fails the attempt after this many milliseconds. The time starts again
   * after each `sleep` or other wait.
   */
  readonly timeoutMs?: number;
  /**
   * The time by which the job must have finished, by the workers' clocks. A worker then fails the job
   * with a `DeadlineExceededError`, whether it waits, sleeps or runs. The job gets no further attempt,
   * and its steps are undone.
   */
  readonly deadline?: Date;
}

/** Options for `addMany`. */
export interface AddManyOptions {
  /** Adds the jobs as part of this transaction, which must be on the same store. */
  readonly tx?: Transaction;
}

/** Options for `remove` and `send`. */
export interface ChangeOptions {
  /** Makes the change part of this transaction, which must be on the same store. */
  readonly tx?: Transaction;
}

/** Options for `cancel`. */
export interface CancelOptions extends ChangeOptions {
  /**
   * Lets the handler undo its work. Running steps finish first, although their `signal` aborts. Then
   * the current or next step or wait throws a `JobCanceledError`, and later steps run as usual.
   * Unfinished children are canceled gracefully too. A job that is not running and has stored no step
   * is removed at once.
   * @defaultValue false
   */
  readonly graceful?: boolean;
}

/** Options for `post`. */
export interface PostOptions extends ChangeOptions {
  /** The message's id, up to 400 bytes. The job accepts only one message with this id. */
  readonly id?: string;
}

/** Options for `retry`. */
export interface RetryOptions {
  /**
   * Forgets the step or wait with this name, and all that began after it had ended. They run again.
   * Their output is marked as outdated. Steps get new idempotency keys if they had succeeded, or if other
   * steps have followed their failure. For steps that ran side by side, pass a list. An
   * empty list runs only the failed step again, whatever the handler did after the failure.
   */
  readonly fromStep?: string | readonly string[];
}

/** Options for `add`. */
export interface AddOptions extends JobOptions, AddManyOptions {}

/** A job for `addMany`. */
export interface NewJob<Data> extends JobOptions {
  readonly data: Data;
}

/** The result of adding a job. */
export interface AddResult {
  readonly id: string;
  /**
   * False if the id was taken, in which case the existing job is unchanged. Also false if `dedupe`
   * has found a job, which now has the new data.
   */
  readonly added: boolean;
}

/** The error that ended an attempt. Long texts are truncated. */
export interface JobError {
  readonly name: string;
  readonly message: string;
  /**
   * The stack trace, followed by a line `Code: …` if the error has a `code` or an HTTP status, and a
   * line `Caused by: …` for each of its first five causes.
   */
  readonly stack?: string;
  /** The step that threw the error, or that was running when the attempt timed out. */
  readonly step?: string;
  /** How many times in a row `step` has failed. Set only for a job's latest error. */
  readonly stepAttempt?: number;
}

/** The worker that runs a job. */
export interface JobWorker {
  readonly id: string;
  readonly process?: { readonly machine: string; readonly pid: number; readonly name: string };
}

/** A stored job. Times are in milliseconds since the epoch. */
export interface JobInfo<Data = unknown, Result = unknown> {
  readonly id: string;
  readonly state: JobState;
  readonly data: Data;
  readonly priority: number;
  readonly group: string | undefined;
  /** The number of attempts so far, including one that is running. */
  readonly attempts: number;
  readonly attemptsMax: number;
  readonly addedAt: number;
  /** When a delayed job is due. `undefined` if it waits without a deadline. */
  readonly runAt: number | undefined;
  /** When the latest attempt started. */
  readonly startedAt: number | undefined;
  readonly finishedAt: number | undefined;
  /** Set while the job is active. */
  readonly worker: JobWorker | undefined;
  /** The error of the last attempt that failed. It stays when a later attempt succeeds. */
  readonly error: JobError | undefined;
  /** The handler's return value, once the job is completed. */
  readonly result: Result | undefined;
  /** True if the job completed while the store was full, so that `result` could not be stored. */
  readonly isResultDropped?: true;
  /** The last value that was passed to `job.progress`. */
  readonly progress?: unknown;
  /** Set if the job is delayed until one of these ends. */
  readonly waitingFor?: readonly JobWait[];
  /** Set if the job was added with a deadline. */
  readonly deadline?: number;
  /** The stored schedule that has added the job, and the time for which it did. */
  readonly schedule?: { readonly id: string; readonly at: number };
  /** The job that has added this one as its child. */
  readonly parent?: { readonly queue: string; readonly id: string };
  /** Set once the job has begun to undo its steps. Meanwhile it is `waiting`, `active` or `delayed`. */
  readonly undo?: JobUndo;
  /** Why the job is not running. Set only by `inspect`, and by `list` with `explain`. */
  readonly reason?: JobReason;
  /**
   * The steps that have been running for more than five seconds, oldest first and up to ten. Set only
   * by `inspect`, and by `list` with `explain`.
   */
  readonly runningSteps?: readonly {
    readonly name: string;
    readonly startedAt: number;
    readonly attempt: number;
  }[];
}

/** How far a job has got with undoing its steps. */
export interface JobUndo {
  /** After `failed`, `retry` continues the undoing. After `done`, it starts at the first undone step. */
  readonly state: "running" | "done" | "failed";
  /** How often the current undo has failed. */
  readonly failures: number;
  /** The last of those errors. Its `step` is like `undo charge`. */
  readonly error: JobError | undefined;
}

/** Why a job is not running, or why the waiting jobs of a queue do not start. */
export interface JobReason {
  /**
   * - `no-worker`, `paused`: nothing takes jobs from the queue.
   * - `busy`: every slot of every worker has a job.
   * - `concurrency`, `rate`: the queue is at that limit.
   * - `group`: the job's group is at a limit, or an earlier job of it comes first.
   * - `job`: another job with the same `dedupe` key comes first.
   * - `scheduled`, `backoff`, `sleep`: the job waits for a time.
   * - `signal`, `children`: a step of the job waits for a signal or message, or for children.
   * - `ready`: nothing holds the job back, and a worker has a free slot.
   * - `failed`: the job has no attempt left.
   */
  readonly kind:
    | "no-worker"
    | "paused"
    | "busy"
    | "concurrency"
    | "rate"
    | "group"
    | "job"
    | "scheduled"
    | "backoff"
    | "sleep"
    | "signal"
    | "children"
    | "ready"
    | "failed";
  /** The reason as a sentence, with times in UTC. Its wording may change in any release. */
  readonly message: string;
  /** When the reason ends by itself, in milliseconds since the epoch. */
  readonly until?: number;
  /** The id of the job in the same queue that comes first. */
  readonly behind?: string;
  /** Set if the job's group has used up its `rate`, or all slots of a `concurrency` above 1. */
  readonly groupLimit?: "concurrency" | "rate";
}

/** Something that a delayed job waits for. */
export interface JobWait {
  /** `job` stands for the running job with the same `dedupe` key. */
  readonly kind: "sleep" | "signal" | "children" | "job";
  /** Set for a `signal` that is a call of `receive`. */
  readonly isMessage?: true;
  /** Set for a `sleep` that is the delay before a step's next attempt. */
  readonly isBackoff?: true;
  /** The name of the step, or the id of the other job. */
  readonly name: string;
}

/** A change to a job, as `events` reports it. */
export type JobEvent<Result = unknown> =
  | { readonly kind: "waiting" | "delayed" | "active" | "removed"; readonly id: string }
  | { readonly kind: "progress"; readonly id: string; readonly progress: unknown }
  | { readonly kind: "completed"; readonly id: string; readonly result: Result | undefined }
  | { readonly kind: "failed"; readonly id: string; readonly error: JobError }
  /** The reader fell so far behind that the history no longer has some events. */
  | { readonly kind: "missed" };

/** Options for `follow` and `events`. */
export interface FollowOptions {
  /** Ends the stream, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

/** The events of a queue. Use one `for await` per stream. `break` ends it, as does closing the engine. */
export interface JobEvents<Result = unknown> extends AsyncIterableIterator<JobEvent<Result>> {
  /** Resolves once every later change is certain to be reported. */
  ready(): Promise<void>;
}

/** Options for `list`. */
export interface ListOptions extends CallOptions {
  /**
   * The maximum number of jobs, from 1 to 1,000. A page also ends after 2 MiB of data.
   * @defaultValue 100
   */
  readonly limit?: number;
  /** The `next` of the previous page. */
  readonly after?: string;
  /**
   * Lists only the jobs of this group. A page of delayed or finished jobs searches up to 2,000 others,
   * so it can be empty and still have a `next`.
   */
  readonly group?: string;
  /**
   * Lists only the delayed jobs that wait after a failed attempt of the job or of a step, or only the
   * others. `RetryLater` counts as planned. A page passes over up to 20,000 jobs, so it can be empty and
   * still have a `next`.
   */
  readonly only?: "backoff" | "planned";
  /**
   * Lists only the failed or delayed jobs of one group of `failures`, by its `key`. A page searches up to
   * 2,000 failures, so it can be empty and still have a `next`.
   */
  readonly failure?: string;
  /** Gives each job its `reason` or its `runningSteps`, at the cost of a few more reads. */
  readonly explain?: boolean;
}

/** A page of jobs. */
export interface JobPage<Data = unknown, Result = unknown> {
  readonly jobs: readonly JobInfo<Data, Result>[];
  /** Pass this as `after` to get the next page. `undefined` on the last page. */
  readonly next: string | undefined;
}

/** The number of jobs in each state. */
export type JobCounts = { readonly [State in JobState]: number };

/** How many finished jobs are kept, and for how long. Either limit removes a job. */
export interface Retention {
  readonly count?: number;
  /** In milliseconds. */
  readonly forMs?: number;
}

/** The limits of each group of a queue, across all processes. */
export interface GroupLimits {
  /**
   * How many jobs of one group may be in progress, from 1 to 1,000. They still start in order.
   * @defaultValue 1
   */
  readonly concurrency?: number;
  /**
   * At most `max` attempts (up to 100,000) of one group start within any `perMs` milliseconds.
   * @defaultValue no limit
   */
  readonly rate?: { readonly max: number; readonly perMs: number } | null;
}

/** The stored settings of a queue. Omitted fields stay as they are; `null` removes a limit. */
export interface QueueSettings {
  /**
   * The maximum number of active jobs, across all processes.
   * @defaultValue no limit
   */
  readonly concurrency?: number | null;
  /**
   * At most `max` attempts (up to 100,000) start within any `perMs` milliseconds, across all processes.
   * @defaultValue no limit
   */
  readonly rate?: { readonly max: number; readonly perMs: number } | null;
  /** The limits that each group has for itself. A group at its limit holds up no other. */
  readonly group?: GroupLimits;
  /** Another name for `group.concurrency`. */
  readonly groupConcurrency?: number;
  /**
   * The maximum number of unfinished jobs. Beyond it, `add` fails with `RATE_LIMITED`. Concurrent
   * calls may overshoot it.
   * @defaultValue 100000
   */
  readonly jobsMax?: number;
  /**
   * The most steps and waits of one job, and the most signals and messages, from 1 to 1,000,000. Every
   * replay of a job takes time in proportion to its steps.
   * @defaultValue 10000
   */
  readonly stepsMax?: number;
  /**
   * The finished jobs that workers keep. They remove the rest about a second later.
   * @defaultValue 1,000 completed jobs for an hour; 10,000 failed jobs for 7 days
   */
  readonly keep?: { readonly completed?: Retention; readonly failed?: Retention };
}
