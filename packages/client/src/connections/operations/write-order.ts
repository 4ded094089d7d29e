import type { CallQueue } from "./call-queue.js";

/**
 * Keeps the writes of a session in order. A node orders only the writes of one request, and a proxy
 * may deliver two requests in either order. So all writes in flight share one request, and writes
 * for another request are held until those are answered. Reads are not held.
 */
export class WriteOrder {
  readonly #queue: CallQueue;
  /** The request that carries the writes in flight. */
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

  /** A write was answered, or its request is gone. */
  settled(): void {
    this.#inFlight -= 1;
    if (this.#inFlight === 0) this.#queue.release();
  }
}
