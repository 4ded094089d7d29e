import type { PartHealth } from "../../coordination/internal/part-health.ts";
import type { JobHandler } from "../api/handler-types.ts";
import type { PauseMonitor } from "./pause-monitor.ts";
import type { AttemptPort } from "./steps/attempt-port.ts";
import { runHandler } from "./steps/run-handler.ts";
import type { WorkerReports } from "./worker-reports.ts";

/** The parts of a worker that its `Handlers` may use. */
export interface HandlersHost {
  readonly reports: Pick<WorkerReports<never>, "misuse" | "outage" | "trouble">;
  readonly health: PartHealth;
  readonly pauses: Pick<PauseMonitor, "onContinued" | "onHandlersLost">;
  /** Called when `room` has grown although no job has ended. */
  onRoom(): void;
  /** Called when no job can ever run, which stops the worker. */
  onBroken(error: unknown): void;
}

/** Runs the user's code for a worker's jobs. */
export interface Handlers<Data> {
  /** The most jobs that the worker runs at once. */
  readonly slots: number;
  /** Called once, before any other method. */
  attach?(host: HandlersHost): void;
  /**
   * Prepares `run`, before the job's timeout starts. If it resolves to false, the job is handed back
   * without losing an attempt.
   */
  reserve?(attempt: AttemptPort<Data>): Promise<boolean>;
  /** Resolves to the job's result. */
  run(attempt: AttemptPort<Data>): Promise<unknown>;
  /** Returns how many more jobs could start now, if that can be fewer than the free slots. */
  room?(): number;
  /** Called when the worker stops claiming jobs. */
  onDrain?(): void;
  /** Called when an attempt is recorded or lost, so that its writes will not run again. */
  release?(attempt: AttemptPort<Data>): void;
  /** Called when the worker has stopped. Never rejects. */
  close?(): Promise<void>;
}

/** Calls `handler` on this thread. */
export function inlineHandlers<Data>(
  handler: JobHandler<Data, unknown>,
  slots: number,
): Handlers<Data> {
  return { slots, run: (attempt) => runHandler(attempt, handler) };
}
