import { EngineError } from "../../base/errors.ts";
import { loggedError } from "../../base/logged-error.ts";
import type { Clock } from "../../base/ports/clock.ts";
import type { LogFields, Logger } from "../../base/ports/logger.ts";
import { logWarning } from "../../client/api/log-warning.ts";

export interface RunReportsSetup {
  readonly clock: Clock;
  readonly logger: Logger | undefined;
  readonly name: string;
  /** The schedule's name as it appears in messages. */
  readonly what: string;
  readonly onError: ((error: unknown) => void) | undefined;
  readonly onMissed: ((at: Date) => void) | undefined;
}

/** Rate-limits warnings, so that a job failing every second does not flood the log. */
const warnEveryMs = 60_000;

/** Reports a schedule's problems to the logger and the callbacks. Without either, it emits warnings. */
export class RunReports {
  readonly #setup: RunReportsSetup;
  #warnedMs = Number.NEGATIVE_INFINITY;
  #suppressed = 0;

  constructor(setup: RunReportsSetup) {
    this.#setup = setup;
  }

  /** Reports an error from a run, or from the work between runs. */
  failed(during: string, error: unknown, runAt?: Date): void {
    const { onError } = this.#setup;
    const message = `${during} failed: ${textOf(error)}`;
    this.#log("error", message, { ...failedRun(runAt), error });
    if (onError === undefined) this.#warn(message, error);
    else this.#call(() => onError(error));
  }

  /** Reports the error that has stopped the schedule, however recent the last warning is. */
  stopped(error: unknown): void {
    this.#warnedMs = Number.NEGATIVE_INFINITY;
    this.failed("stopped because it", error);
  }

  /** Reports a run that is taking too long. With `runAt`, that run has failed because of it. */
  late(what: string, runAt?: Date): EngineError {
    const { onError } = this.#setup;
    const error = new EngineError("WAIT_TIMEOUT", `${this.#setup.what}: ${what}`);
    this.#log(runAt ? "error" : "warn", what, { ...failedRun(runAt), error });
    if (onError === undefined) this.#warn(what, undefined);
    else this.#call(() => onError(error));
    return error;
  }

  /** Reports a skipped occurrence. */
  missed(slotMs: number): void {
    const at = new Date(slotMs);
    const { onMissed } = this.#setup;
    const message = `${at.toISOString()} was skipped because no process could run it in time`;
    if (onMissed === undefined) return void this.late(message);
    this.#log("warn", message, {});
    this.#call(() => onMissed(at));
  }

  #call(callback: () => unknown): void {
    const warn = (error: unknown) => {
      const message = `its callback threw ${textOf(error)}`;
      this.#log("error", message, { error });
      this.#warn(message, error);
    };
    try {
      // The rejection of an async callback would end the process.
      Promise.resolve(callback()).catch(warn);
    } catch (error) {
      warn(error);
    }
  }

  #log(level: "warn" | "error", message: string, fields: LogFields): void {
    const { logger, what, name } = this.#setup;
    logger?.[level](`${what}: ${message}`, { event: "scheduleTrouble", schedule: name, ...fields });
  }

  #warn(message: string, error: unknown): void {
    if (this.#setup.logger !== undefined) return;
    const nowMs = this.#setup.clock.nowMs();
    if (nowMs - this.#warnedMs < warnEveryMs) {
      this.#suppressed += 1;
      return;
    }
    const more =
      this.#suppressed === 0 ? "" : ` (and ${this.#suppressed} more since the last warning)`;
    logWarning(`${this.#setup.what}: ${message}${more}`, { code: "D_ENGINE_SCHEDULE", error });
    this.#warnedMs = nowMs;
    this.#suppressed = 0;
  }
}

function failedRun(at: Date | undefined): LogFields | undefined {
  return at && { event: "runFailed", at: at.toISOString() };
}

/** Describes what a run has thrown, with nothing that a log may not show. */
export function textOf(thrown: unknown): string {
  const error = loggedError(thrown);
  return Object(thrown) === thrown ? String(error) : error.message;
}
