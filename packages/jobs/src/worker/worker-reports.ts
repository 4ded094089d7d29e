import { describeError } from "../api/job-errors.js";
import type { JobAttempt, WorkOptions } from "../api/job-types.js";

/** Tells the program about failed attempts, and about trouble in the worker itself. */
export class WorkerReports<Data> {
  readonly #queue: string;
  readonly #onError: WorkOptions<Data>["onError"];
  #lastTrouble: string | undefined;

  constructor(queue: string, onError: WorkOptions<Data>["onError"]) {
    this.#queue = `queue ${JSON.stringify(queue)}`;
    this.#onError = onError;
  }

  /** Never rejects. */
  async failure(error: unknown, job: JobAttempt<Data>): Promise<void> {
    const what = `job ${JSON.stringify(job.id)}`;
    if (!this.#onError) {
      this.#warn(`attempt ${job.attempt} of ${job.attemptsMax} at ${what} failed`, error);
      return;
    }
    try {
      await this.#onError(error, job);
    } catch (thrown) {
      this.#warn(`onError threw for ${what}`, thrown);
    }
  }

  /** Warns once about an error that repeats. */
  trouble(what: string, error: unknown): void {
    const { message } = describeError(error);
    if (message !== this.#lastTrouble) this.#warn(what, error);
    this.#lastTrouble = message;
  }

  #warn(what: string, error: unknown): void {
    // Quoting keeps the control characters in a job's error away from the terminal.
    const text = `${this.#queue}: ${what}: ${JSON.stringify(describeError(error).message)}`;
    process.emitWarning(text.replace(/\p{Cc}/gu, "\ufffd"), { code: "D_ENGINE_JOB" });
  }
}
