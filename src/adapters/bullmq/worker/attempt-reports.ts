import { QueueLog } from "../../../jobs/core/queue-log.ts";
import type { HistoryRecorder } from "../../../jobs/history/history-recorder.ts";
import type { Failure } from "../jobs/failure.ts";
import type { JobRecord } from "../jobs/job-record.ts";
import { listedName, type QueueKeys } from "../queue-keys.ts";
import type { Batcher } from "../store/batcher.ts";

/** A run whose end the store has confirmed. */
export interface EndedRun {
  readonly id: string;
  /** The job's record while it was active. */
  readonly record: JobRecord;
}

/** Counts how the attempts of a backend end, and logs those that fail. */
export class AttemptReports {
  readonly #store: Batcher;
  readonly #queue: QueueKeys;
  readonly #history: () => HistoryRecorder | undefined;

  constructor(store: Batcher, queue: QueueKeys, history: () => HistoryRecorder | undefined) {
    this.#store = store;
    this.#queue = queue;
    this.#history = history;
  }

  /** A job is `paused` if its processor has delayed it, or made it wait for its children. */
  succeeded(outcome: "completed" | "paused", run: EndedRun, now: number): void {
    this.#history()?.ended(outcome, run.id, now - (run.record.processedOn ?? now));
  }

  failed(outcome: "failed" | "retried", run: EndedRun, failure: Failure, now?: number): void {
    const { id, record } = run;
    // With a deferred failure, BullMQ has not called the processor.
    const hasRun = now !== undefined && record.deferredFailure === undefined;
    this.#history()?.ended(outcome, id, hasRun ? now - (record.processedOn ?? now) : undefined);
    const log = this.#log();
    if (!log.isEnabled) return;
    const attempt = (record.attemptsMade ?? 0) + 1;
    const attemptsMax = Math.max(attempt, Number(JSON.parse(record.opts).attempts) || 1);
    log.attemptFailed(
      { id, attempt, attemptsMax, isFinal: outcome === "failed" },
      errorOf(failure),
    );
  }

  /** A job that has stalled too often is reported when BullMQ fails it. */
  stalled(run: EndedRun): void {
    const failedReason = "the job has stalled, because its worker has died or its lock has expired";
    if (run.record.deferredFailure === undefined) this.failed("retried", run, { failedReason });
  }

  /** Logs an error that BullMQ also emits as an event. */
  trouble(error: unknown): void {
    if (this.#store.ready === undefined) this.#log().write("warn", "a request failed", error);
  }

  /** The backend may get its client only after it was created. */
  #log(): QueueLog {
    return new QueueLog(this.#store.client, listedName(this.#queue.qualifiedName), "bullmq");
  }
}

/** BullMQ gives a backend only the message of an error, and the stacks of all attempts. */
function errorOf({ failedReason, stacktrace }: Failure): object {
  const message = failedReason ?? "the thrown value has no message";
  const last: unknown = JSON.parse(stacktrace ?? "[]").at(-1);
  // If the thrown value has no stack, the last one is that of an earlier attempt.
  const stack = typeof last === "string" && last.includes(message.slice(0, 100)) ? last : undefined;
  return { name: /^\w+/.exec(stack ?? "")?.[0], message, stack };
}
