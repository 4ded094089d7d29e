import type { Clock } from "@d-engine/core";

/** Some milliseconds of reads, at the speed of memory. */
const answersMax = 10_000;
/** From here on a turn is waited for: it costs a callback, which is nothing for so many reads. */
const askAt = answersMax / 2;

/**
 * Lets the event loop turn under callers that read in a loop. What is answered from memory resolves
 * without one, and a caller that awaits nothing else would keep heartbeats and timers from running
 * until the node has lost its leadership. So once in many answers one waits for the loop.
 */
export class ReadYielder {
  readonly #clock: Clock;
  /** Since the last turn, or longer. */
  #answers = 0;
  #turn: Promise<void> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves with `value`: at once, or after a turn when it is time for one. */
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
