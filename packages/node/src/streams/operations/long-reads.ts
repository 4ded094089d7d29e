import type { Clock } from "@d-engine/core";
import { Fifo } from "../../driver/fifo.js";

/** About 1 MB of views, which are garbage before the collector would promote them. */
const decodedKeysMax = 8_192;

/**
 * Bounds the keys that the long reads of one stream hold in decoded form. One message can carry a
 * million keys; the reads beyond the bound wait, in order and still encoded.
 */
export class LongReads {
  readonly #clock: Pick<Clock, "defer">;
  readonly #waiting = new Fifo<{ readonly keyCount: number; readonly start: () => void }>();
  #keys = 0;

  constructor(clock: Pick<Clock, "defer">) {
    this.#clock = clock;
  }

  /** Calls `read` once there is capacity for its keys, and settles as it does. */
  async run<T>(keyCount: number, read: () => Promise<T>): Promise<T> {
    if (this.#keys < decodedKeysMax) this.#keys += keyCount;
    else await new Promise<void>((start) => this.#waiting.push({ keyCount, start }));
    try {
      return await read();
    } finally {
      // Deferred, or reads that settle at once would all run in one event-loop iteration.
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
