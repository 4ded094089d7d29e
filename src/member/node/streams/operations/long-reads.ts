import type { Clock } from "../../../../base/ports/clock.ts";
import { Fifo } from "../../driver/fifo.ts";

/** The limit on decoded keys: about 1 MB of views, which fits in the young generation. */
const decodedKeysMax = 8_192;

/**
 * Limits the number of decoded keys that one stream's multi-key reads hold in memory, since one
 * message can carry a million keys. Reads over the limit wait in order, still encoded.
 */
export class LongReads {
  readonly #clock: Pick<Clock, "defer">;
  readonly #waiting = new Fifo<{ readonly keyCount: number; readonly start: () => void }>();
  #keys = 0;

  constructor(clock: Pick<Clock, "defer">) {
    this.#clock = clock;
  }

  /** Calls `read` once there is capacity for its keys, and returns its result. */
  async run<T>(keyCount: number, read: () => Promise<T>): Promise<T> {
    if (this.#keys < decodedKeysMax) this.#keys += keyCount;
    else await new Promise<void>((start) => this.#waiting.push({ keyCount, start }));
    try {
      return await read();
    } finally {
      // Defer, or reads that settle immediately would all run in one event-loop iteration.
      this.#clock.defer(() => this.#release(keyCount));
    }
  }

  #release(keyCount: number): void {
    this.#keys -= keyCount;
    while (this.#keys < decodedKeysMax) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      this.#keys += next.keyCount;
      next.start();
    }
  }
}
