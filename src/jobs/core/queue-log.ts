import type { LogFields } from "../../base/ports/logger.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { loggerOf } from "../../coordination/recipe-ports.ts";
import { describeError } from "../api/job-errors.ts";

/** A failed attempt of a job, or of one of its steps. */
export interface FailedAttempt {
  readonly id: string;
  readonly attempt: number;
  readonly attemptsMax: number;
  readonly isFinal: boolean;
  readonly step?: string | undefined;
  readonly stepAttempt?: number | undefined;
}

/** Writes the lines about a queue of either kind to the engine's logger, if there is one. */
export class QueueLog {
  readonly #client: EngineClient;
  readonly #fields: { readonly queue: string; readonly kind?: "bullmq" };

  constructor(client: EngineClient, queue: string, kind?: "bullmq") {
    this.#client = client;
    this.#fields = { queue, ...(kind && { kind }) };
  }

  get isEnabled(): boolean {
    return loggerOf(this.#client) !== undefined;
  }

  attemptFailed(failed: FailedAttempt, error: unknown): void {
    const { isFinal, ...fields } = failed;
    const where = failed.step === undefined ? "" : ` in step ${JSON.stringify(failed.step)}`;
    const event = isFinal ? "jobFailed" : "attemptFailed";
    this.write(isFinal ? "error" : "warn", failureText(failed) + where, error, {
      event,
      ...fields,
    });
  }

  /** `fields` must not contain a job's data. */
  write(level: "warn" | "error", what: string, error: unknown, fields?: LogFields): void {
    const logger = loggerOf(this.#client);
    if (logger === undefined) return;
    const all = { event: "workerTrouble", ...this.#fields, ...fields, error };
    const known = Object.entries(all).filter(([, value]) => value !== undefined);
    logger[level](this.text(what, error), Object.fromEntries(known));
  }

  text(what: string, error: unknown): string {
    const queue = `queue ${JSON.stringify(this.#fields.queue)}`;
    return `${queue}: ${what}: ${JSON.stringify(describeError(error).message)}`;
  }
}

export function failureText({ id, attempt, attemptsMax, isFinal }: FailedAttempt): string {
  const how = isFinal && attempt < attemptsMax ? " permanently" : "";
  return `attempt ${attempt} of ${attemptsMax} at job ${JSON.stringify(id)} failed${how}`;
}
