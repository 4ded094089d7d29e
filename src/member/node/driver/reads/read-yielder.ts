import type { Clock } from "../../../../base/ports/clock.ts";

/** Number of reads between yields. Serving that many from memory takes a few milliseconds. */
const answersMax = 10_000;
/** The read count at which to schedule the yield, high enough to make its cost negligible. */
const askAt = answersMax / 2;

/**
 * Yields to the event loop for callers that read in a tight loop. Reads from memory resolve without
 * an event-loop iteration, so a caller that awaits nothing else would starve heartbeats and timers
 * until the node lost its leadership.
 */
export class ReadYielder {
  readonly #clock: Clock;
  /** Reads since the last yield. */
  #answers = 0;
  #turn: Promise<void> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves with `value`, immediately or after yielding to the event loop if that is due. */
  answer<T>(value: T): Promise<T> {
    this.#answers += 1;
    if (this.#answers >= askAt) this.#turn ??= this.#nextTurn();
    if (this.#answers < answersMax || this.#turn === undefined) return Promise.resolve(value);
    return this.#turn.then(() => value);
  }

  #nextTurn(): Promise<void> {
    return new Promise((resolve) => {
      this.#clock.defer(() => {
        this.#answers = 0;
        this.#turn = undefined;
        resolve();
      });
    });
  }
}
