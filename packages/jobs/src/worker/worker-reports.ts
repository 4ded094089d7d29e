import { runningOn } from "@d-engine/coordination/internal";
import { describeError } from "../api/job-errors.js";
import type { JobAttempt, WorkOptions } from "../api/job-types.js";
import type { QueueStore } from "../store/queue-store.js";

/** Tells the program about failed attempts, and about trouble in the worker itself. */
export class WorkerReports<Data> {
  readonly #store: QueueStore;
  readonly #onError: WorkOptions<Data>["onError"];
  #lastTrouble: string | undefined;
  #hasDroppedResult = false;

  constructor(store: QueueStore, onError: WorkOptions<Data>["onError"]) {
    this.#store = store;
    this.#onError = onError;
  }

  /** A closing engine waits for this. Never rejects. */
  async failure(error: unknown, job: JobAttempt<Data>): Promise<void> {
    const what = `job ${JSON.stringify(job.id)}`;
    const onError = this.#onError;
    if (!onError) {
      this.#warn(`attempt ${job.attempt} of ${job.attemptsMax} at ${what} failed`, error);
      return;
    }
    try {
      await runningOn(this.#store.client, async () => await onError(error, job));
    } catch (thrown) {
      this.#warn(`onError threw for ${what}`, thrown);
    }
  }

  /** Warns the first time that a result is dropped. */
  droppedResult(id: string): void {
    if (this.#hasDroppedResult) return;
    this.#hasDroppedResult = true;
    const what = `job ${JSON.stringify(id)} has completed without its result, and others may too`;
    this.#warn(what, "the store is full; delete keys, or lower keep with configure()");
  }

  /** Warns once about an error that repeats. */
  trouble(what: string, error: unknown): void {
    const { message } = describeError(error);
    if (message !== this.#lastTrouble) this.#warn(what, error);
    this.#lastTrouble = message;
  }

  #warn(what: string, error: unknown): void {
    // Quoting keeps the control characters in a job's error away from the terminal.
    const queue = `queue ${JSON.stringify(this.#store.name)}`;
    const text = `${queue}: ${what}: ${JSON.stringify(describeError(error).message)}`;
    process.emitWarning(text.replace(/\p{Cc}/gu, "\ufffd"), { code: "D_ENGINE_JOB" });
  }
}
