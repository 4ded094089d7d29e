import type { Clock } from "../../../../base/ports/clock.ts";

/** Splits long work into time slices so that the event loop can send heartbeats in between. */
export class Pacer {
  readonly #clock: Clock;
  #endMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#endMs = clock.nowMs() + sliceMs;
  }

  /** Whether the current slice is used up. */
  get spent(): boolean {
    return this.#clock.nowMs() >= this.#endMs;
  }

  /** Yields to the event loop and starts a new slice. */
  turn(): Promise<void> {
    return new Promise((resolve) => {
      this.#clock.defer(() => {
        this.#endMs = this.#clock.nowMs() + sliceMs;
        resolve();
      });
    });
  }
}

/** Longest time that snapshot work may block the event loop. */
const sliceMs = 5;
