import { inspect } from "node:util";
import { type Clock, EngineError } from "@d-engine/core";

export interface RunReportsSetup {
  readonly clock: Clock;
  /** The schedule's name as it appears in messages. */
  readonly what: string;
  readonly onError: ((error: unknown) => void) | undefined;
  readonly onMissed: ((at: Date) => void) | undefined;
}

/** Rate-limits warnings, so that a job failing every second does not flood the log. */
const warnEveryMs = 60_000;

/** Reports a schedule's problems to the application's callbacks, or else as process warnings. */
export class RunReports {
  readonly #setup: RunReportsSetup;
  #warnedMs = Number.NEGATIVE_INFINITY;
  #suppressed = 0;

  constructor(setup: RunReportsSetup) {
    this.#setup = setup;
  }

  /** Reports an error from a run, or from the work between runs. */
  failed(during: string, error: unknown): void {
    const { onError } = this.#setup;
    if (onError === undefined) this.#warn(`${during} failed: ${textOf(error)}`, error);
    else this.#call(() => onError(error));
  }

  /** Reports the error that has stopped the schedule, however recent the last warning is. */
  stopped(error: unknown): void {
    this.#warnedMs = Number.NEGATIVE_INFINITY;
    this.failed("stopped because it", error);
  }

  /** Reports a run that is taking too long. */
  late(what: string): EngineError {
    const { onError } = this.#setup;
    const error = new EngineError("WAIT_TIMEOUT", `${this.#setup.what}: ${what}`);
    if (onError === undefined) this.#warn(what, undefined);
    else this.#call(() => onError(error));
    return error;
  }

  /** Reports a skipped occurrence. */
  missed(slotMs: number): void {
    const at = new Date(slotMs);
    const { onMissed } = this.#setup;
    if (onMissed !== undefined) this.#call(() => onMissed(at));
    else this.late(`${at.toISOString()} was skipped because no process could run it in time`);
  }

  #call(callback: () => unknown): void {
    const warn = (error: unknown) => this.#warn(`its callback threw ${textOf(error)}`, error);
    try {
      // The rejection of an async callback would end the process.
      Promise.resolve(callback()).catch(warn);
    } catch (error) {
      warn(error);
    }
  }

  #warn(message: string, error: unknown): void {
    const nowMs = this.#setup.clock.nowMs();
    if (nowMs - this.#warnedMs < warnEveryMs) {
      this.#suppressed += 1;
      return;
    }
    const more =
      this.#suppressed === 0 ? "" : ` (and ${this.#suppressed} more since the last warning)`;
    const detail = error instanceof Error ? error.stack : undefined;
    process.emitWarning(`${this.#setup.what}: ${message}${more}`, {
      code: "D_ENGINE_SCHEDULE",
      ...(detail === undefined ? {} : { detail }),
    });
    this.#warnedMs = nowMs;
    this.#suppressed = 0;
  }
}

/** `String` throws for an object without a prototype. */
function textOf(error: unknown): string {
  return error instanceof Error || typeof error === "string" ? String(error) : inspect(error);
}
