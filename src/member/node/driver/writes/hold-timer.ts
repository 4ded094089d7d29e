import type { Clock, Timer } from "../../../../base/ports/clock.ts";

const firstMs = 2;
const extraMs = 1;

/**
 * Limits how long a queued write waits for another one to share its sync: 1 to 3 ms. The timer is
 * left running when a wait ends, so that a caller in a loop does not start and cancel one each time.
 */
export class HoldTimer {
  readonly #clock: Clock;
  readonly #onExpired: () => void;
  /** A wait is `young` if it began while the timer was already running. */
  #wait: "none" | "young" | "old" = "none";
  #timer: Timer | undefined;
  #keptProcess: Timer | undefined;
  readonly #fire = (): void => {
    if (this.#wait === "young") return this.#runFor(extraMs);
    const isDue = this.#wait === "old";
    this.stop();
    if (isDue) this.#onExpired();
  };

  constructor(clock: Clock, onExpired: () => void) {
    this.#clock = clock;
    this.#onExpired = onExpired;
  }

  get isOn(): boolean {
    return this.#wait !== "none";
  }

  /** Starts a wait, unless one is in progress. */
  begin(): void {
    if (this.#timer === undefined) this.#runFor(firstMs);
    else if (this.#wait === "none") this.#wait = "young";
  }

  end(): void {
    this.#wait = "none";
  }

  stop(): void {
    this.#wait = "none";
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#keptProcess?.cancel();
    this.#keptProcess = undefined;
  }

  #runFor(delayMs: number): void {
    this.#wait = "old";
    this.#keptProcess ??= this.#clock.keepProcess?.();
    this.#timer = this.#clock.setTimer(delayMs, this.#fire);
  }
}
