import type { Violation } from "./history.ts";

const pollMs = 20;

/** Ends a round at its first broken rule, wherever that is noticed. */
export class RoundControl {
  /** Aborts when the round is over, with the violation that has cut it short, if any. */
  readonly #over = new AbortController();
  readonly #sleep: (delayMs: number) => Promise<void>;

  constructor(sleep: (delayMs: number) => Promise<void>) {
    this.#sleep = sleep;
  }

  get signal(): AbortSignal {
    return this.#over.signal;
  }

  /** Waits until the round is over, and returns the violation that has cut it short, if any. */
  async run(play: Promise<void>): Promise<Violation[]> {
    const { signal } = this;
    void this.inBackground(play.then(() => this.#over.abort(null)));
    if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
    return signal.reason === null ? [] : [signal.reason as Violation];
  }

  /** Polls until `find` returns something. Rejects when the round is over. */
  async until<T>(find: () => T | undefined | Promise<T | undefined>): Promise<T> {
    for (;;) {
      this.signal.throwIfAborted();
      const found = await find();
      if (found !== undefined) return found;
      await this.#sleep(pollMs);
    }
  }

  /** Polls until no key is left, and ends the round if that takes too long. */
  async untilNoKeys(leftoverKeys: () => Promise<string[]>, isLate: () => boolean): Promise<void> {
    await this.until(async () => {
      const keys = await leftoverKeys();
      if (keys.length > 0 && isLate()) {
        const message = `${keys.length} keys are left: ${keys.slice(0, 5).join(", ")}`;
        this.stop("an empty queue leaves no keys behind", message);
      }
      return keys.length === 0 || undefined;
    });
  }

  /** Ends the round if `work` rejects. */
  inBackground(work: Promise<void>): Promise<void> {
    return work.catch((error) => this.stop("calls succeed", Object(error).message));
  }

  /** Only the first reason to stop counts. */
  stop(rule: string, message: string): void {
    this.#over.abort({ rule, message } satisfies Violation);
  }
}
