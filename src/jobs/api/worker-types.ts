import type { Transaction } from "../../coordination/transact/transaction.ts";
import type { JobAttempt, StepDefaults } from "./handler-types.ts";

/** Options for `work`. */
export interface WorkOptions<Data> {
  /**
   * How many jobs this worker runs at once, from 1 to 10,000.
   * @defaultValue 1
   */
  readonly concurrency?: number;
  /**
   * Where a handler that is given as a file runs. Each thread or process runs one job at a time, and
   * exits after 30 seconds without one. It is killed 250 ms after a timeout, a cancellation, a lost
   * lease or the end of draining. If it crashes, only its own attempt fails.
   *
   * A process takes longer to start. Choose it for native code, for `execSync`, which keeps a thread
   * from being killed, and for jobs that may run out of memory. Programs that a process
   * has started are killed with it, except on Windows.
   *
   * The `tx` of an `onComplete` function cannot be passed to the methods of a queue.
   *
   * @example
   * videos.work(new URL("./encode.mjs", import.meta.url), { isolation: "process" });
   * @defaultValue "thread"
   */
  readonly isolation?: "thread" | "process";
  /**
   * How long a worker may be frozen or unreachable before its jobs run again, in milliseconds, from
   * 1,000 to one day.
   *
   * By default, a worker whose event loop is blocked keeps its jobs. It loses them after `ttlMs`
   * only if you set this option, or if the worker uses `connect` or a cluster.
   * @defaultValue 10000
   */
  readonly ttlMs?: number;
  /**
   * Called for every attempt that fails. It is also called when this worker recovers the job of a
   * worker that has died. `isFinal` says that no attempt is left: the job is now `failed`, or will be
   * once its steps are undone. If a step or an undo was the cause, `step` is its name, and `stepAttempt`
   * counts its failures in a row. A closing engine waits for the call.
   * @defaultValue prints a process warning
   */
  readonly onError?: (
    error: unknown,
    job: JobAttempt<Data>,
    failure: { readonly isFinal: boolean; readonly step?: string; readonly stepAttempt?: number },
  ) => unknown;
  /**
   * Adds writes to the transaction in which a job becomes `failed`, so they happen exactly once. That
   * includes a last attempt that ends in a timeout or a crash. It may run several times, like the
   * function of `transact`. If it throws or takes over 30 seconds, the job fails without its writes,
   * and the worker warns. After steps were undone, `error` has only the original's name, message and stack.
   *
   * @example
   * mails.work((job) => send(job.data), {
   *   onFailed: (tx, job) => tx.put(`undelivered/${job.id}`, job.data.to),
   * });
   */
  readonly onFailed?: (tx: Transaction, job: JobAttempt<Data>, error: unknown) => unknown;
  /**
   * Computes the milliseconds before the retry of an attempt that has thrown or timed out.
   * `undefined` leaves it to the job's `backoff` option.
   *
   * @example
   * mails.work((job) => send(job.data), { backoff: (error, job) => job.attempt * 10_000 });
   */
  readonly backoff?: (error: unknown, job: JobAttempt<Data>) => number | undefined;
  /**
   * Options for all steps that this worker runs. A step's own options replace them one by one.
   *
   * @example
   * mails.work((job) => job.step("send", () => send(job.data)), { stepDefaults: { attempts: 5 } });
   */
  readonly stepDefaults?: StepDefaults;
  /**
   * The classes of errors that the handler tests with `instanceof`. A stored error gets its class back, by
   * the class's name, in a replay and as the `cause` of a `StepFailedError`. A handler file exports this
   * list instead, as `errors`.
   *
   * @example
   * class Bounced extends Error {}
   * mails.work((job) => job.step("send", () => send(job.data)), { errors: [Bounced] });
   * @defaultValue the built-in classes, and those that steps have thrown in this process
   */
  readonly errors?: readonly (abstract new (
    ...args: never[]
  ) => Error)[];
  /**
   * For tests. Starts the handler again after every step, and fails the job if the handler then takes
   * another path. That exposes a read, a date or a random number outside a step.
   *
   * @example
   * mails.work((job) => job.step("send", () => send(job.data)), { checkReplay: true });
   * @defaultValue false
   */
  readonly checkReplay?: boolean;
  /**
   * Whether to close the queue's other workers in this process, such as the one that a development
   * server left running when it reloaded the module. Their running jobs may finish. Pass `false` if
   * you mean to run several workers with different handlers.
   *
   * @example
   * mails.work((job) => send(job.data), { replace: true });
   * @defaultValue keeps the other workers, and warns once if they have another handler
   */
  readonly replace?: boolean;
}

/** Options for `workInBatches`. Here `concurrency` counts batches, not jobs. */
export interface BatchOptions<Data>
  extends Omit<WorkOptions<Data>, "isolation" | "stepDefaults" | "checkReplay" | "errors"> {
  /** The most jobs in a batch, from 1 to 1,000. */
  readonly size: number;
  /**
   * How long a batch that is not full waits for more jobs, in milliseconds, up to a minute. Its jobs
   * count as active meanwhile.
   * @defaultValue 10
   */
  readonly waitMs?: number;
}

/** A worker's counters since it started. */
export interface WorkerStats {
  readonly claimed: number;
  /**
   * How often another worker got a job first. This happens only in a full store or after crashes.
   */
  readonly lostClaims: number;
  readonly completed: number;
  /** Failed attempts, whether or not the job is retried. */
  readonly failed: number;
}

/** Runs the jobs of a queue, and keeps the process alive until it is closed. */
export interface Worker extends AsyncDisposable {
  readonly stats: WorkerStats;
  /**
   * Resolves when the worker has stopped, to the error that stopped it, if any. Never rejects.
   * `checkHealth` reports that error until you call `close`, or start another worker for the queue.
   */
  readonly closed: Promise<unknown>;
  /**
   * Stops taking jobs, and waits up to `timeoutMs` (30 seconds by default) for the running jobs. If
   * a job is still running then, its signal aborts and it returns to the front of the queue. That
   * attempt does not count. A job with steps returns to the queue before its next step.
   */
  close(options?: { readonly timeoutMs?: number }): Promise<void>;
}
