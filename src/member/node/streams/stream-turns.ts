import type { Clock } from "../../../base/ports/clock.ts";
import { Fifo } from "../driver/fifo.ts";

/** Maximum steps per slice: about 10 ms of work, at one microsecond per step. */
const stepsMax = 10_000;
/** Size of the first slice, which may delay the response to the write that triggered it. */
const firstStepsMax = 200;

/** Does up to about `stepsMax` steps of work, and returns the number it did. */
export type StreamWork = (stepsMax: number) => number;

/**
 * Runs the work that one change causes on many streams, in slices that yield to the event loop. The
 * first slice is small and runs in a microtask, and each later one doubles in size. So a few
 * watches are notified immediately, while many watches do not delay the response to the write.
 */
export class StreamTurns {
  readonly #clock: Pick<Clock, "defer">;
  readonly #waiting = new Fifo<StreamWork>();
  #scheduled = false;
  #sliceSteps = firstStepsMax;

  constructor(clock: Pick<Clock, "defer">) {
    this.#clock = clock;
  }

  /** Schedules `work`, which must not throw. */
  add(work: StreamWork): void {
    this.#waiting.push(work);
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#sliceSteps = firstStepsMax;
    // Fake timers can replace `queueMicrotask`, but not promises.
    void Promise.resolve().then(this.#slice);
  }

  readonly #slice = (): void => {
    const max = this.#sliceSteps;
    for (let steps = 0; steps < max;) {
      const work = this.#waiting.shift();
      if (work === undefined) {
        this.#scheduled = false;
        return;
      }
      steps += 1 + work(max - steps);
    }
    this.#sliceSteps = Math.min(2 * max, stepsMax);
    this.#clock.defer(this.#slice);
  };
}
