import type { Transaction } from "../../coordination/transact/transaction.ts";
import type { JobOptions } from "./job-types.ts";

/** One attempt at a job. */
export interface JobAttempt<Data> {
  /** The same in every attempt. */
  readonly id: string;
  readonly data: Data;
  readonly group: string | undefined;
  /** Starts at 1. */
  readonly attempt: number;
  /**
   * The number of the last attempt. It rises when a new step gives the failed attempts back. A handler that
   * reads `attempt` but not this field gets no attempts beyond the option `attempts`.
   */
  readonly attemptsMax: number;
  /** Set if the job was added with a deadline. */
  readonly deadline?: Date;
  /** The stored schedule that has added the job, and the time for which it did. */
  readonly schedule?: { readonly id: string; readonly at: Date };
}

/** A job of a batch. It is a `Job` without steps. */
export interface BatchJob<Data> extends JobAttempt<Data> {
  /**
   * A UUID that is the same in all attempts of the job. Pass it to other services, so that they ignore a
   * repeated request. Unlike `id`, it changes when `dedupe` replaces the job's data, or an id is used again.
   *
   * @example
   * const headers = { "Idempotency-Key": job.idempotencyKey };
   * await fetch("https://example.com/mails", { method: "POST", headers, body: JSON.stringify(job.data) });
   */
  readonly idempotencyKey: string;
  /**
   * A fencing token: a number that is greater for every later attempt. Another system can use it to
   * reject the requests of an earlier attempt.
   */
  readonly token: number;
  /**
   * Tells the handler to stop. It aborts before another worker can get the job. That happens when
   * the job times out, is canceled or starts to wait, when the worker loses its lease, and when a
   * closing worker stops waiting for the job.
   */
  readonly signal: AbortSignal;
  /**
   * Adds writes to the transaction that completes the job, so they happen exactly once. `write` may
   * run several times, like the function of `transact`. If it throws or takes over 30 seconds, the
   * attempt fails. Inside a step, the writes go into the transaction that stores the step's result.
   */
  onComplete(write: (tx: Transaction) => unknown): void;
  /**
   * Reports progress, as JSON of up to 4 KiB, to `get`, `follow` and `events`. At most ten reports
   * are stored per second, and the last one always is. It never throws: a value that is too large or is not
   * JSON is skipped, with a warning.
   *
   * @example
   * job.progress({ done: 40, total: 100 });
   */
  progress(value: unknown): void;
  /**
   * Appends text, bytes or JSON to the job's output, which `queue.output` reads. Values are stored in
   * batches, 50 milliseconds apart, and always before the step or the job ends. A replay does not repeat
   * them. Text and bytes beyond 64 KiB of JSON are split into several values. A reader gets the bytes
   * back with `Buffer.from(event.value)`.
   *
   * It never throws. It drops any other value that is too large or is not JSON. It also drops values
   * beyond 16 MiB per job, and in a full store. Readers are notified, and the worker warns.
   *
   * @example
   * job.emit("resizing 40 images\n");
   */
  emit(value: unknown): void;
}

/**
 * The job that a handler runs.
 *
 * A handler can divide its work into steps. After a failure or a wait, the handler starts again
 * from the top. A finished step does not run again, but returns its stored result. Put side
 * effects, reads, the time and random numbers in steps, so that each run takes the same path.
 *
 * A name has up to 400 bytes. It may be used again once the call before has finished, and then gets a
 * number, as in `charge:2`. A job may have 10,000 steps; see `stepsMax`. A job that breaks these rules
 * fails without a retry, and without reaching a `catch`.
 */
export interface Job<Data> extends BatchJob<Data> {
  /**
   * Runs `work`, stores its result under `name`, and returns the result. If the job has already
   * stored a result under `name`, returns that result without running `work`. If the process dies
   * before the result is stored, `work` runs again.
   *
   * The result goes through `JSON.stringify`, and may have 1 MB. All results of a job may have 16 MiB
   * together. If `work` throws, the step is retried up to `attempts` times in all. The worker runs other
   * jobs between these attempts, and they do not count toward those of the job.
   *
   * @example
   * const receipt = await job.step("charge", () => charge(job.data.card), {
   *   attempts: 5,
   *   onComplete: (tx, receipt) => tx.put(`receipts/${job.id}`, JSON.stringify(receipt)),
   * });
   * @throws StepFailedError once the last attempt has failed
   * @throws JobCanceledError after a graceful cancellation
   */
  step<Value>(
    name: string,
    work: (context: StepContext) => Promise<Value> | Value,
    options: StepOptions<StepResult<Value>> & { readonly attempts: number },
  ): Promise<StepResult<Value>>;
  /**
   * Without `attempts`, the step throws what `work` or `onComplete` throws, and its name is free again.
   * If that error leaves the handler, the step runs again in the job's next attempt. If the handler
   * catches the error and continues, later runs get a copy of it.
   */
  step<Value>(
    name: string,
    work: (context: StepContext) => Promise<Value> | Value,
    options?: StepOptions<Value>,
  ): Promise<Value>;
  /** A function whose first parameter has a default value gets no context. */
  step<Value>(
    name: string,
    work: () => Promise<Value> | Value,
    options?: StepOptions<Value>,
  ): Promise<Value>;
  /**
   * Pauses the job for `delayMs` milliseconds, up to 100 years. The worker runs other jobs
   * meanwhile, and the pause does not count as an attempt. A negative delay is over at once.
   *
   * @example
   * await job.sleep("cool-off", 24 * 3_600_000);
   */
  sleep(name: string, delayMs: number): Promise<void>;
  /**
   * Like `sleep`, until a `Date`, a number of milliseconds since the epoch, or an ISO 8601 time with a
   * zone. A date in the past is over at once.
   *
   * @example
   * await job.sleepUntil("launch", new Date("2030-01-01T09:00:00Z"));
   */
  sleepUntil(name: string, date: Date | number | string): Promise<void>;
  /**
   * Waits for the value of `queue.send(id, name, value)`, which may have come earlier. Resolves to
   * `undefined` after `timeoutMs`. The worker runs other jobs meanwhile, and the wait does not
   * count as an attempt.
   *
   * @example
   * const approval = await job.waitFor("approved", { timeoutMs: 7 * 24 * 3_600_000 });
   * if (approval === undefined) throw new PermanentFailure("not approved within a week");
   */
  waitFor<Value = unknown>(name: string, options?: WaitForOptions): Promise<Value | undefined>;
  /**
   * Waits for the next message of `queue.post(id, value)`, which may have come earlier. Each message is
   * received once, in order. `name` names this step, not the message. Resolves to `undefined` after
   * `timeoutMs`. A call that has timed out or lost a `Promise.race` takes no message.
   *
   * @example
   * const answer = await job.receive("answer-1", { timeoutMs: 24 * 3_600_000 });
   */
  receive<Value = unknown>(name: string, options?: WaitForOptions): Promise<Value | undefined>;
  /**
   * Adds a job to a queue exactly once, and waits for its result as `children` does.
   *
   * @example
   * const url = await job.child("thumbnail", images, { path: job.data.path });
   * @throws JobFailedError if the child has failed or was canceled
   */
  child<ChildData, Result = unknown>(
    name: string,
    queue: ChildQueue<ChildData, Result> | string,
    data: ChildData,
    options?: ChildOptions,
  ): Promise<Result>;
  /**
   * Adds up to 100,000 child jobs to a queue exactly once, waits until all have ended, and returns
   * their results in order. The worker runs other jobs meanwhile. Each child's result may take 32
   * MiB divided by the number of children. When this job ends for any reason, its unfinished
   * children are canceled, gracefully if it has failed. While the queue is at `jobsMax`, this job waits for room.
   *
   * The children's data must be the same each time that the handler starts, apart from new fields.
   * Otherwise this job fails. `retry` accepts the change, and keeps the children as they are.
   *
   * @example
   * const sizes = await job.children("resize", images, paths.map((path) => ({ data: { path } })));
   * @throws JobFailedError for the first child that has failed or was canceled. Unless it is caught,
   *   this job fails without a retry.
   */
  children<ChildData, Result = unknown>(
    name: string,
    queue: ChildQueue<ChildData, Result> | string,
    jobs: readonly ChildJob<ChildData>[],
    options?: { readonly allSettled?: false },
  ): Promise<Result[]>;
  /** With `allSettled`, returns each child's outcome as `Promise.allSettled` does. */
  children<ChildData, Result = unknown>(
    name: string,
    queue: ChildQueue<ChildData, Result> | string,
    jobs: readonly ChildJob<ChildData>[],
    options: { readonly allSettled: true },
  ): Promise<PromiseSettledResult<Result>[]>;
}

/** The argument of a step's function. */
export interface StepContext {
  /**
   * A UUID to pass to other services, so that they ignore a repeated request. It is the same in all
   * attempts of the step. It differs between steps and between jobs, even if they have the same id.
   */
  readonly idempotencyKey: string;
  /** The step's attempt, from 1. Without the option `attempts`, it starts at the job's attempt. */
  readonly attempt: number;
  /**
   * Aborts with `job.signal`, after the step's `timeoutMs`, and at a graceful cancellation. A value that the
   * step returns after that is not stored, because it may be incomplete.
   */
  readonly signal: AbortSignal;
  /** Like `job.emit`, but for this attempt of this step, wherever it is called from. */
  readonly emit: (value: unknown) => void;
}

/** What a step returns after its value has been through JSON. A `Date` becomes a string, for example. */
export type StepResult<Value> = unknown extends Value
  ? Value
  : Value extends Record<"toJSON", () => infer Json>
    ? Json
    : Value extends string | number | boolean
      ? Value
      : Value extends symbol | ((...args: never[]) => unknown)
        ? undefined
        : Value extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
          ? Record<never, never>
          : Value extends readonly [unknown, ...unknown[]]
            ? {
                [At in keyof Value]:
                  | StepResult<NonNullable<Value[At]>>
                  | (Value[At] extends NonNullable<unknown> ? never : null);
              }
            : Value extends readonly (infer Item)[]
              ? (
                  | StepResult<NonNullable<Item>>
                  | (Item extends NonNullable<unknown> ? never : null)
                )[]
              : { [Field in keyof Value]: StepResult<Value[Field]> };

/** The options that a worker can give to all its steps. */
export interface StepDefaults {
  /**
   * How many times the step may run before it throws a `StepFailedError`, from 1 to 1,000,000. The
   * step's function can throw `PermanentFailure` to give up early, or `RetryLater` to wait without
   * using an attempt.
   * @defaultValue the step's error goes to the handler at once
   */
  readonly attempts?: number;
  /**
   * The delay between the step's attempts, in the same form as for a job.
   * @defaultValue the job's `backoff` option
   */
  readonly backoff?: NonNullable<JobOptions["backoff"]>;
  /**
   * Aborts the step's `signal`, and fails its attempt with `WAIT_TIMEOUT`, after this many milliseconds.
   * @defaultValue no limit
   */
  readonly timeoutMs?: number;
}

/** Options for `step`. */
export interface StepOptions<Value> extends StepDefaults {
  /**
   * Adds writes to the transaction that stores the result, so they happen exactly once. It may run
   * several times, like the function of `transact`. If it throws or takes over 30 seconds, the step
   * fails as if its function had thrown.
   */
  readonly onComplete?: (tx: Transaction, result: Value) => unknown;
  /**
   * Undoes the step if the job does not complete: if its last attempt fails, if it is canceled, or if its
   * parent ends. The functions of a job run one at a time, newest first, each with 20 attempts and the
   * step's `backoff` and `timeoutMs`. The job is `failed` or removed only afterward.
   *
   * `result` is `undefined` if the step has begun but stored no result. It may still have had its effect.
   * The function cannot call steps or waits. A step inside another step cannot have this option.
   *
   * @example
   * await job.step("charge", () => charge(job.data.card), {
   *   undo: (receipt) => console.log("refunding", receipt),
   * });
   */
  readonly undo?: (result: Value | undefined, context: UndoContext) => unknown;
}

/** The second argument of `undo`. The attempt and the `idempotencyKey` are those of the undo itself. */
export interface UndoContext extends StepContext {
  /** The key that the step has used. It identifies a request whose response was lost. */
  readonly stepIdempotencyKey: string;
}

/** Options for `waitFor` and `receive`. */
export interface WaitForOptions {
  /**
   * Milliseconds from when the job first reaches the wait.
   * @defaultValue no limit
   */
  readonly timeoutMs?: number;
}

/** A `Queue` on the same store. Its check and its defaults apply to the children. */
export interface ChildQueue<Data, Result> {
  readonly name: string;
  /** Gives the children's data its type. */
  add(data: Data): Promise<unknown>;
  /** Gives the children's results their type. */
  result(id: string): Promise<Result>;
}

/** The options of a child. It gets a new id. */
export type ChildOptions = Omit<
  JobOptions,
  "id" | "uniqueForMs" | "dedupe" | "debounceMs" | "debounceMaxMs"
>;

/** A job for `children`. */
export interface ChildJob<Data> extends ChildOptions {
  readonly data: Data;
}

/** Runs a job. Its result is stored as JSON. If it throws, the job is retried. */
export type JobHandler<Data, Result> = (job: Job<Data>) => Promise<Result> | Result;

/**
 * Runs a batch, and returns one result for each job, in order. An `Error` in the list fails that job
 * alone. The list may also come from `Promise.allSettled`. Returning nothing completes all jobs, and
 * throwing fails them all.
 */
export type BatchHandler<Data, Result> = (
  jobs: BatchJob<Data>[],
) => Promise<BatchResults<Result>> | BatchResults<Result>;

/** The return value of a `BatchHandler`. */
export type BatchResults<Result> =
  | readonly (Result | Error | PromiseSettledResult<Result>)[]
  // biome-ignore lint/suspicious/noConfusingVoidType: a handler without a return statement must fit
  | void;
