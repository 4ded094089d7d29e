import type { Clock, Timer } from "../../../base/ports/clock.ts";

/**
 * Keeps the process alive while a caller awaits something driven by background timers. Node.js
 * exits once all remaining timers are `unref`ed, even if a promise is pending.
 */
export class ProcessRef {
  #holds = 0;
  readonly #clock: Pick<Clock, "keepProcess">;
  #timer: Timer | undefined;
  #onReleased: (() => void) | undefined;

  constructor(clock: Pick<Clock, "keepProcess">) {
    this.#clock = clock;
  }

  /** Keeps the process alive until the returned function is called. That function is idempotent. */
  hold(): () => void {
    this.enter();
    let held = true;
    return () => {
      if (!held) return;
      held = false;
      this.leave();
    };
  }

  /** Like `hold`, but the caller must pair each call with exactly one `leave`. */
  enter(): void {
    this.#holds += 1;
    this.#timer ??= this.#clock.keepProcess?.();
  }

  leave(): void {
    this.#holds -= 1;
    if (this.#holds > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#onReleased?.();
  }

  /** Resolves once nothing keeps the process alive through this object. For one caller only. */
  released(): Promise<void> {
    return new Promise((resolve) => {
      this.#onReleased = resolve;
      if (this.#holds === 0) resolve();
    });
  }

  /** Keeps the process alive while `promise` is pending. */
  async during<T>(promise: Promise<T>): Promise<T> {
    const release = this.hold();
    try {
      return await promise;
    } finally {
      release();
    }
  }
}
