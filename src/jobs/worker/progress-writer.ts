import type { Clock, Timer } from "../../base/ports/clock.ts";

/** The least time between two writes. */
const intervalMs = 100;

/** Stores the newest of a job's reports, with one write at a time. */
export class ProgressWriter {
  /** The newest report, unless it is stored. The end of the attempt stores it. */
  unsaved: string | undefined;
  readonly #clock: Clock;
  readonly #save: (json: string) => Promise<void>;
  readonly #onError: (error: unknown) => void;
  #timer: Timer | undefined;
  #newest: string | undefined;
  #isDue = false;
  #isStopped = false;

  constructor(
    clock: Clock,
    save: (json: string) => Promise<void>,
    onError: (error: unknown) => void,
  ) {
    this.#clock = clock;
    this.#save = save;
    this.#onError = onError;
  }

  report(json: string): void {
    if (json === this.#newest) return;
    this.#newest = this.unsaved = json;
    this.#isDue = true;
    // A job that ends in this iteration needs no write of its own.
    this.#timer ??= this.#clock.setTimer(0, () => void this.#write());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #write(): Promise<void> {
    const json = this.unsaved;
    if (!this.#isDue || json === undefined) {
      this.#timer = undefined;
      return;
    }
    this.#isDue = false;
    let nextMs = intervalMs;
    try {
      await this.#save(json);
      if (!this.#isDue) this.unsaved = undefined;
    } catch (error) {
      if (!this.#isStopped) this.#onError(error);
      this.#isDue = true;
      nextMs *= 10;
    }
    if (!this.#isStopped) this.#timer = this.#clock.setTimer(nextMs, () => void this.#write());
  }
}
