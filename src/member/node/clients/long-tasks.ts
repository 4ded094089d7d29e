import type { Clock } from "../../../base/ports/clock.ts";
import { Fifo } from "../driver/fifo.ts";

/** Runs one slice of a task. Returns true when the task is done. */
export type LongTask = () => boolean;

/**
 * Runs one slice of one task per event-loop iteration. Tasks run sequentially, so that only one
 * task holds partial results at a time. The queue is bounded because each caller has at most one
 * task in it.
 */
export class LongTasks {
  readonly #clock: Clock;
  readonly #tasks = new Fifo<LongTask>();
  #current: LongTask | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(task: LongTask): void {
    if (this.#current === undefined) this.#schedule(task);
    else this.#tasks.push(task);
  }

  #schedule(task: LongTask | undefined): void {
    this.#current = task;
    if (task === undefined) return;
    this.#clock.defer(() => this.#schedule(task() ? this.#tasks.shift() : task));
  }
}
