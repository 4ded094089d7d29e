import type { CallOptions } from "@d-engine/client";
import type { Check, Transaction } from "@d-engine/coordination";

/** The state of a job. A job that is held back by its group counts as `waiting`. */
export type JobState = "waiting" | "delayed" | "active" | "completed" | "failed";

/** Options for `queue`. */
export interface QueueOptions<Data> {
  /**
   * Validates a job's data, both in `add` and before the handler runs. Stored data that it rejects
   * fails the job without a retry.
   */
  readonly check?: Check<Data>;
}

/** The options of one job. */
export interface JobOptions {
  /**
   * The job's id, up to 400 bytes. While a job with this id is unfinished or kept, `add` does nothing.
   * @defaultValue a new, unique id
   */
  readonly id?: string;
  /** Refuses `id` for this many milliseconds after the job finishes, even if it is removed. */
  readonly uniqueForMs?: number;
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
   * Jobs of one group start in the order in which they were added or became due, `groupConcurrency`
   * at a time. Groups take turns. Up to 400 bytes.
   */
  readonly group?: string;
  /**
   * How many times the job may run before it counts as failed, from 1 to 1,000,000.
   * @defaultValue 5
   */
  readonly attempts?: number;
  /**
   * The delay before a retry, in milliseconds. It doubles from `firstMs` up to `maxMs`, and jitter
   * shortens it by up to half.
   * @defaultValue 1 second to 1 hour
   */
  readonly backoff?: { readonly firstMs?: number; readonly maxMs?: number };
  /** Aborts `job.signal` and fails the attempt after this many milliseconds. */
  readonly timeoutMs?: number;
}

/** Options for `addMany`. */
export interface AddManyOptions {
  /** Adds the jobs as part of this transaction, which must be on the same store. */
  readonly tx?: Transaction;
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
  /** False if the id was taken, in which case the existing job is unchanged. */
  readonly added: boolean;
}

/** The error that ended an attempt. Long texts are truncated. */
export interface JobError {
  readonly name: string;
  readonly message: string;
  /**
   * The stack trace, followed by a line `Code: …` if the error has a `code`, and a line
   * `Caused by: …` for each of its first five causes.
   */
  readonly stack?: string;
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
  /** When a delayed job is due. */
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
  /**
   * How many jobs of one group may be in progress, from 1 to 1,000.
   * @defaultValue 1
   */
  readonly groupConcurrency?: number;
  /**
   * The maximum number of unfinished jobs. Beyond it, `add` fails with `RATE_LIMITED`. Concurrent
   * calls may overshoot it.
   * @defaultValue 100000
   */
  readonly jobsMax?: number;
  /**
   * The finished jobs that workers keep. They remove the rest about a second later.
   * @defaultValue 1,000 completed jobs for an hour; 10,000 failed jobs for 7 days
   */
  readonly keep?: { readonly completed?: Retention; readonly failed?: Retention };
}

/** One attempt at a job. */
export interface JobAttempt<Data> {
  /** The same in every attempt, so it works as an idempotency key. */
  readonly id: string;
  readonly data: Data;
  readonly group: string | undefined;
  /** Starts at 1. */
  readonly attempt: number;
  readonly attemptsMax: number;
}

/** The job that a handler runs. */
export interface Job<Data> extends JobAttempt<Data> {
  /** A fencing token, which is greater for every later attempt. */
  readonly token: number;
  /**
   * Aborts before another worker can get the job: when the worker loses its lease or stops draining,
   * or when the job times out or is canceled.
   */
  readonly signal: AbortSignal;
  /**
   * Adds writes to the transaction that completes the job, so they happen exactly once. `write` may
   * run several times, like the function of `transact`. If it throws, the attempt fails.
   */
  onComplete(write: (tx: Transaction) => unknown): void;
}

/** Runs a job. Its result is stored as JSON. If it throws, the job is retried. */
export type JobHandler<Data, Result> = (job: Job<Data>) => Promise<Result> | Result;

/** Options for `work`. */
export interface WorkOptions<Data> {
  /**
   * How many jobs this worker runs at once, from 1 to 10,000.
   * @defaultValue 1
   */
  readonly concurrency?: number;
  /**
   * The TTL of the worker's lease in milliseconds, from 1,000 to one day. The jobs of a frozen or
   * unreachable worker run again after this long. If you set it, so do those of a worker whose event
   * loop is blocked. By default such a worker keeps its jobs, unless it uses `connect` or a cluster.
   * @defaultValue 10000
   */
  readonly ttlMs?: number;
  /**
   * Called for every attempt that fails, including those of dead workers that this one recovers.
   * A closing engine waits for it.
   * @defaultValue prints a process warning
   */
  readonly onError?: (error: unknown, job: JobAttempt<Data>) => unknown;
}

/** A worker's counters since it started. */
export interface WorkerStats {
  readonly claimed: number;
  /** Claims that another worker won. This happens only in a full store, or with a node before 0.4.0. */
  readonly lostClaims: number;
  readonly completed: number;
  /** Failed attempts, whether or not the job is retried. */
  readonly failed: number;
}

/** Runs the jobs of a queue, and keeps the process alive until it is closed. */
export interface Worker extends AsyncDisposable {
  readonly stats: WorkerStats;
  /** Resolves when the worker has stopped, to the error that stopped it, if any. Never rejects. */
  readonly closed: Promise<unknown>;
  /**
   * Stops claiming and waits for running jobs. After `timeoutMs` (30 seconds by default), it aborts
   * their signals and returns them to the front of the queue without counting the attempt.
   */
  close(options?: { readonly timeoutMs?: number }): Promise<void>;
}
