import type { Clock } from "@d-engine/core";
import { Fifo } from "../driver/fifo.js";

/** Does a part of its work, and returns whether that was the last. */
export type LongTask = () => boolean;

/**
 * Runs one part of one task in each turn of the event loop. A task is finished before the next begins, so that only one
 * holds half-made results. It is bounded by its users, each of which has at most one task here.
 */
export class LongTasks {
  readonly #clock: Clock;
  readonly #tasks = new Fifo<LongTask>();
  #current: LongTask | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(task: LongTask): void {
    if (this.#current === undefined) this.#goOnWith(task);
    else this.#tasks.push(task);
  }

  #goOnWith(task: LongTask | undefined): void {
    this.#current = task;
    if (task === undefined) return;
    this.#clock.defer(() => this.#goOnWith(task() ? this.#tasks.shift() : task));
  }
}
