import type { Clock, Timer } from "../../base/ports/clock.ts";

/** A condition variable: lets one task wait until another signals it. */
export class Notifier {
  readonly #clock: Clock;
  readonly #waiting = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  notify(): void {
    for (const wake of this.#waiting) wake();
    this.#waiting.clear();
  }

  /** Resolves on the next signal, or after `timeoutMs`. */
  async wait(timeoutMs: number): Promise<void> {
    let timer: Timer | undefined;
    await new Promise<void>((resolve) => {
      this.#waiting.add(resolve);
      timer = this.#clock.setTimer(timeoutMs, () => {
        this.#waiting.delete(resolve);
        resolve();
      });
    });
    timer?.cancel();
  }
}
