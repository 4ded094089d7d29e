import type { Timer } from "../../../base/ports/clock.ts";
import { type RealTimer, realTime } from "../../../base/timing/real-time.ts";

const timerMsMax = 2 ** 31 - 1;

/**
 * Keeps the process alive while calls are pending. Unlike `nodeClock`, it keeps its timer between
 * calls, because disposing of it costs more than the rest of a guest's get. The timer is unref'd then.
 */
export class ProcessHolds {
  #timer: RealTimer | undefined;
  #holds = 0;
  #isClosed = false;
  readonly #hold: Timer = {
    cancel: () => {
      this.#holds -= 1;
      if (this.#holds > 0) return;
      if (this.#isClosed) this.close();
      else this.#timer?.unref();
    },
  };

  /** Like `Clock.keepProcess`, but each hold must be canceled exactly once. */
  keepProcess(): Timer {
    this.#holds += 1;
    this.#timer ??= realTime.setInterval(() => undefined, timerMsMax);
    this.#timer.ref();
    return this.#hold;
  }

  /** Stops the timer as soon as nothing holds it. */
  close(): void {
    this.#isClosed = true;
    if (this.#holds > 0) return;
    realTime.clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
