import type { CallQueue } from "./call-queue.ts";

/**
 * Keeps the writes of an operation stream in order. A node orders writes only within one HTTP/2
 * request, and a proxy may reorder requests. So all in-flight writes share one request, and writes
 * for another request are held until the in-flight writes complete. Reads are never held.
 */
export class WriteOrder {
  readonly #queue: CallQueue;
  /** The request that carries the in-flight writes. */
  #request: object | undefined;
  #inFlight = 0;

  constructor(queue: CallQueue) {
    this.#queue = queue;
  }

  get hasWritesInFlight(): boolean {
    return this.#inFlight > 0;
  }

  /** Whether the write at the head of the queue may be sent in `request` now. */
  admits(request: object): boolean {
    return this.#inFlight === 0 || (request === this.#request && !this.#queue.hasHeld);
  }

  sent(request: object): void {
    this.#request = request;
    this.#inFlight += 1;
  }

  /** Records that a write completed or its request ended. */
  settled(): void {
    this.#inFlight -= 1;
    if (this.#inFlight === 0) this.#queue.release();
  }
}
