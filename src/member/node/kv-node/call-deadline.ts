import type { CancelSignal } from "../../../base/ports/cancel-signal.ts";
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { abortable } from "../../../base/timing/sleep.ts";
import { restartsOf } from "../driver/block-watch.ts";
import type { Driver } from "../driver/driver.ts";
import type { DeadlineOptions } from "../driver/request-options.ts";

type Timed = Pick<Driver<unknown>, "time" | "options" | "blockEndedMs">;

/** The deadline of a call that must wait before it goes to the driver (rule: blocked-calls). */
export class CallDeadline {
  readonly signal: CancelSignal | undefined;
  readonly #driver: Timed;
  readonly #clock: Clock;
  #atMs: number;
  #restartsLeft: number;

  constructor(driver: Timed, options: DeadlineOptions | undefined) {
    this.signal = options?.signal;
    this.#driver = driver;
    this.#clock = driver.time.clock;
    this.#atMs = this.#clock.nowMs() + (options?.timeoutMs ?? driver.options.requestTimeoutMs);
    this.#restartsLeft = restartsOf(options);
  }

  /** The time that is left, which is negative once the deadline has passed. */
  get leftMs(): number {
    const restartedMs = this.#driver.blockEndedMs() + this.#driver.options.requestTimeoutMs;
    if (this.#restartsLeft > 0 && restartedMs > this.#atMs) {
      this.#restartsLeft -= 1;
      this.#atMs = restartedMs;
    }
    return this.#atMs - this.#clock.nowMs();
  }

  /** The options that pass the time that is left on to the driver. */
  get rest(): DeadlineOptions {
    return { timeoutMs: Math.max(1, this.leftMs), isDefaultTimeout: this.#restartsLeft > 0 };
  }

  /** Resolves with whether all `promises` settle in time. Rejects only on abort. */
  async settles(promises: readonly Promise<unknown>[]): Promise<boolean> {
    let timer: Timer | undefined;
    const ended = new Promise<boolean>((resolve) => {
      const check = (): void => {
        const { leftMs } = this;
        if (leftMs > 0) timer = this.#clock.setTimer(leftMs, check);
        else resolve(false);
      };
      timer = this.#clock.setTimer(Math.max(0, this.leftMs), check);
      void Promise.allSettled(promises).then(() => resolve(true));
    });
    try {
      return await abortable(ended, this.signal);
    } finally {
      timer?.cancel();
    }
  }
}
