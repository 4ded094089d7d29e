import type { JobHandler } from "../api/handler-types.js";
import type { AttemptPort } from "./steps/attempt-port.js";
import { runHandler } from "./steps/run-handler.js";

/** Runs the user's code for a worker's jobs. */
export interface Handlers<Data> {
  /** The most jobs that the worker runs at once. */
  readonly slots: number;
  /** Resolves to the job's result. */
  run(attempt: AttemptPort<Data>): Promise<unknown>;
  /** Returns how many more jobs could start now, if that can be fewer than the free slots. */
  room?(): number;
  /** Called when the worker stops claiming jobs. */
  onDrain?(): void;
}

/** Calls `handler` on this thread. */
export function inlineHandlers<Data>(
  handler: JobHandler<Data, unknown>,
  slots: number,
): Handlers<Data> {
  return { slots, run: (attempt) => runHandler(attempt, handler) };
}
