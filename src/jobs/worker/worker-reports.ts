import { isEngineError } from "../../base/errors.ts";
import { logWarning } from "../../client/api/log-warning.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { runningOn } from "../../coordination/recipe-ports.ts";
import { checkBackoffResult } from "../api/argument-checks.ts";
import type { JobAttempt } from "../api/handler-types.ts";
import { describeError } from "../api/job-errors.ts";
import type { JobError } from "../api/job-types.ts";
import type { WorkOptions } from "../api/worker-types.ts";
import { failureText, QueueLog } from "../core/queue-log.ts";
import { counted } from "../inspect/reasons.ts";
import type { QueueStore } from "../store/queue-store.ts";
import type { ScheduleTrouble } from "./due-schedules.ts";
import type { StepFailure } from "./steps/attempt-port.ts";

/** A worker remembers this many warnings about handlers, so that it prints each only once. */
const misusesMax = 100;
/** The refusals of a full store differ in their figures, so they are limited by time. */
const lackOfSpaceEveryMs = 60_000;

/**
 * Reports failed attempts, and trouble in the worker itself. The logger gets all of it, so that adding an
 * `onError` does not empty the log. A process warning is the last resort.
 */
export class WorkerReports<Data> {
  readonly #store: QueueStore;
  readonly #options: WorkOptions<Data>;
  readonly #log: QueueLog;
  readonly #misuses = new Set<string>();
  readonly #lackedSpaceMs = new Map<string, number>();
  #lastTrouble: string | undefined;
  #hasDroppedResult = false;

  constructor(store: QueueStore, options: WorkOptions<Data>) {
    this.#store = store;
    this.#log = new QueueLog(store.client, store.name);
    this.#options = options;
  }

  /** A closing engine waits for this. Never rejects. */
  async failure(
    error: unknown,
    job: JobAttempt<Data>,
    isFinal: boolean,
    { step, stepAttempt = 1 }: Partial<JobError> = {},
  ): Promise<void> {
    const { id, attempt, attemptsMax } = job;
    const failure = { isFinal, ...(step && { step, stepAttempt }) };
    const failed = { id, attempt, attemptsMax, ...failure };
    const { onError } = this.#options;
    if (this.#log.isEnabled) this.#log.attemptFailed(failed, error);
    else if (!onError) this.#warn(failureText(failed), error);
    if (!onError) return;
    try {
      await runningOn(this.#store.client, async () => await onError(error, job, failure));
    } catch (thrown) {
      this.#warn(`onError threw for job ${JSON.stringify(id)}`, thrown, { id });
    }
  }

  /** Only the logger hears of a step that will be retried, because the job's attempt continues. */
  stepFailure({ id, attempt, attemptsMax }: JobAttempt<Data>, failure: StepFailure): void {
    const { step, attempt: stepAttempt, error } = failure;
    const where = `step ${JSON.stringify(step)} of job ${JSON.stringify(id)}`;
    const what = `attempt ${stepAttempt} of ${failure.attemptsMax} at ${where} failed`;
    const fields = { event: "attemptFailed", id, attempt, attemptsMax, step, stepAttempt };
    this.#log.write("warn", what, error, fields);
  }

  /** Asks the worker's `backoff` for the delay before a retry. Never throws. */
  backoffMs(error: unknown, job: JobAttempt<Data>): number | undefined {
    try {
      const result = this.#options.backoff?.(error, job) ?? undefined;
      checkBackoffResult({ result });
      return result;
    } catch (thrown) {
      this.trouble("backoff has failed, so the job's own option applies", thrown);
      return undefined;
    }
  }

  droppedHook(id: string, error: unknown): void {
    this.#warn(`job ${JSON.stringify(id)} has failed without the writes of onFailed`, error, {
      id,
    });
  }

  unreadMessages(id: string, count: number): void {
    const what = `job ${JSON.stringify(id)} has finished with ${counted(count, "unread message")}`;
    this.#warn(what, "inspect the job to get its unreadMessages", { id });
  }

  scheduleTrouble({ missed: [first, ...others], paused }: ScheduleTrouble): void {
    for (const { id, error } of paused)
      this.outage(`schedule ${JSON.stringify(id)} cannot be used, and is now paused`, error);
    if (first === undefined) return;
    const rest = others.length > 0 ? `, and ${counted(others.length, "other schedule")} too` : "";
    const what = `schedule ${JSON.stringify(first.id)} has missed its time ${new Date(first.at).toISOString()}${rest}`;
    this.#warn(what, 'the queue had no worker or was full; pass missed: "run" to catch up');
  }

  misuse(id: string, message: string): void {
    if (this.#misuses.has(message)) return;
    if (this.#misuses.size >= misusesMax) this.#misuses.clear();
    this.#misuses.add(message);
    this.#warn(`job ${JSON.stringify(id)}`, message, { id });
  }

  unsavedProgress(error: unknown): void {
    if (isPassing(error) || isEngineError(error, "LOCK_LOST")) return;
    this.trouble("the progress of a job was not stored", error);
  }

  /** Warns the first time that a result is dropped. */
  droppedResult(id: string): void {
    if (this.#hasDroppedResult) return;
    this.#hasDroppedResult = true;
    const what = `job ${JSON.stringify(id)} has completed without its result, and others may too`;
    this.#warn(what, "the store is full; delete keys, or lower keep with configure()", { id });
  }

  lackOfSpace(what: "the start" | "a step" | "the end", refusal: unknown): void {
    const [nowMs, lastMs] = [this.#store.clock.nowMs(), this.#lackedSpaceMs.get(what)];
    if (lastMs !== undefined && nowMs - lastMs < lackOfSpaceEveryMs) return;
    this.#lackedSpaceMs.set(what, nowMs);
    this.#warn(`${what} of a job is waiting for free space`, refusal);
  }

  /** Warns that the worker cannot work, even if the same error was reported before. */
  outage(what: string, error: unknown): void {
    this.#warn(what, error, { level: "error" });
  }

  /** Warns once about an error that repeats. */
  trouble(what: string, error: unknown): void {
    const { message } = describeError(error);
    if (message !== this.#lastTrouble) this.#warn(what, error);
    this.#lastTrouble = message;
  }

  #warn(what: string, error: unknown, { id, level }: { id?: string; level?: "error" } = {}): void {
    if (this.#log.isEnabled) this.#log.write(level ?? "warn", what, error, { id });
    else logWarning(this.#log.text(what, error), { code: "D_ENGINE_JOB" });
  }
}
