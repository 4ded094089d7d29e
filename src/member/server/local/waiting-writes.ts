import { Fifo } from "../../node/driver/fifo.ts";
import { QUEUE_LIMITS } from "../../node/kv-node/backpressure-queue.ts";
import type { QueuedWrite } from "./queued-write.ts";

/** The writes that wait to be sent, in the order of their calls. */
export class WaitingWrites {
  /** Includes writes that have been rejected but not removed yet. */
  length = 0;
  /** Writes to send again, with the earliest last. They precede all of `#fresh`. */
  #again: QueuedWrite[] = [];
  readonly #fresh = new Fifo<QueuedWrite>();
  #bytes = 0;
  #abandoned = 0;

  hasCapacity(bytes: number): boolean {
    return this.length < QUEUE_LIMITS.callsMax && this.#bytes + bytes <= QUEUE_LIMITS.bytesMax;
  }

  push(write: QueuedWrite): void {
    this.#fresh.push(write);
    this.#count(write, 1);
  }

  /** Adds a write that precedes all others. */
  unshift(write: QueuedWrite): void {
    this.#again.push(write);
    this.#count(write, 1);
  }

  peek(): QueuedWrite | undefined {
    return this.#again.at(-1) ?? this.#fresh.peek();
  }

  /** Removes the write that `peek` has returned. */
  shift(): void {
    this.#count((this.#again.pop() ?? this.#fresh.shift()) as QueuedWrite, -1);
  }

  /** Notes that a write was aborted, so that callers that abort in a loop cannot exhaust memory. */
  abandoned(): void {
    this.#abandoned += 1;
    if (this.#abandoned * 2 > this.length) this.purge();
  }

  /** Removes the writes that have been rejected. */
  purge(): void {
    const keep = (write: QueuedWrite): boolean => {
      if (write.isSettled) this.#count(write, -1);
      return !write.isSettled;
    };
    this.#again = this.#again.filter(keep);
    this.#fresh.retain(keep);
    this.#abandoned = 0;
  }

  /** Returns the writes in no particular order. */
  all(): QueuedWrite[] {
    return [...this.#again, ...this.#fresh];
  }

  #count({ bytes }: QueuedWrite, sign: 1 | -1): void {
    this.length += sign;
    this.#bytes += sign * bytes;
  }
}
