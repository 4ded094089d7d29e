import type { Timer } from "../../base/ports/clock.ts";
import type { JobSpan } from "../api/trace-spans.ts";
import type { JobRecord } from "../store/job-record.ts";
import type { RunningSteps } from "../store/journal-entry.ts";
import type { QueueStore } from "../store/queue-store.ts";
import type { Activity } from "./steps/attempt-port.ts";

/** A step that ends sooner costs no write. */
const longMs = 5_000;
const listedMax = 10;

interface Running {
  readonly name: string;
  readonly attempt: number;
  /** By the monotonic clock. */
  readonly startedMs: number;
  readonly span: JobSpan | undefined;
  isLong?: true;
}

/** The step at which an attempt has failed. */
export interface Culprit {
  readonly step: string;
  readonly stepAttempt: number;
  readonly since: number | undefined;
}

/**
 * Tracks the steps whose functions are running in one attempt. It lives in the worker, so it also works
 * while a handler blocks its thread or process.
 */
export class StepTracker {
  /** The handler's own account of its failure. */
  blamed: Extract<Activity, { kind: "blamed" }> | undefined;
  readonly #store: QueueStore;
  readonly #publish: (steps: RunningSteps["steps"]) => void;
  /** Oldest first. */
  readonly #running = new Map<string, Running>();
  #failed: Map<string, Running> | undefined;
  #timer: Timer | undefined;

  constructor(store: QueueStore, publish: (steps: RunningSteps["steps"]) => void) {
    this.#store = store;
    this.#publish = publish;
  }

  started(name: string, attempt: number, span: JobSpan | undefined): void {
    const { clock } = this.#store;
    this.#running.set(name, { name, attempt, startedMs: clock.nowMs(), span });
    this.#timer ??= clock.setTimer(longMs, () => this.#findLong());
  }

  ended(name: string, failure: { readonly error: unknown } | undefined): void {
    const step = this.#running.get(name);
    if (step === undefined) return;
    this.#running.delete(name);
    if (failure !== undefined) {
      this.#failed ??= new Map();
      this.#failed.set(name, step);
      step.span?.fail(failure.error);
    }
    step.span?.end();
    if (step.isLong) this.#publishLong();
  }

  /** If the handler has not ended, as at a timeout, the step that has run longest is the culprit. */
  culprit({ error, attempts }: JobRecord): Culprit | undefined {
    const step = this.blamed ? this.blamed.name : this.#running.keys().next().value;
    if (step === undefined) return undefined;
    const last = this.#running.get(step) ?? this.#failed?.get(step);
    const before = attempts > 0 && error?.step === step ? (error.stepAttempt ?? 1) : 0;
    return {
      step,
      stepAttempt: this.blamed?.attempt ?? before + 1,
      since: last && this.#startOf(last),
    };
  }

  stop(): void {
    this.#timer?.cancel();
    for (const { span } of this.#running.values()) span?.end("abandoned");
    this.#running.clear();
  }

  #findLong(): void {
    const { clock } = this.#store;
    let hasFound = false;
    this.#timer = undefined;
    for (const step of this.#running.values()) {
      const leftMs = Math.floor(step.startedMs + longMs - clock.nowMs());
      if (leftMs > 0) this.#timer ??= clock.setTimer(leftMs, () => this.#findLong());
      else if (!step.isLong) hasFound = step.isLong = true;
    }
    if (hasFound) this.#publishLong();
  }

  #publishLong(): void {
    const long = [...this.#running.values()].filter(({ isLong }) => isLong).slice(0, listedMax);
    this.#publish(
      long.map((step) => ({
        name: step.name,
        startedAt: this.#startOf(step),
        attempt: step.attempt,
      })),
    );
  }

  #startOf({ startedMs }: Running): number {
    return this.#store.now() - Math.floor(this.#store.clock.nowMs() - startedMs);
  }
}
