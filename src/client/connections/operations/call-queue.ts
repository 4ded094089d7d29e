import type { OperationCall } from "./operation-call.ts";

/** A FIFO queue of unsent calls. Calls that end while queued are skipped and dropped. */
export class CallQueue {
  #calls: OperationCall[] = [];
  #head = 0;
  /** Calls set aside by `hold`. */
  #held: OperationCall[] = [];
  /** The number of ended calls that may still be in the queue. */
  #ended = 0;

  get hasHeld(): boolean {
    return this.#held.length > 0;
  }

  push(call: OperationCall): void {
    this.#calls.push(call);
  }

  /** Returns the first call that has not ended. */
  peek(): OperationCall | undefined {
    for (; this.#head < this.#calls.length; this.#head += 1) {
      const call = this.#calls[this.#head] as OperationCall;
      if (call.open) return call;
      this.#ended = Math.max(0, this.#ended - 1);
    }
    this.#calls.length = 0;
    this.#head = 0;
    return undefined;
  }

  shift(): OperationCall | undefined {
    const call = this.peek();
    if (call !== undefined) this.#head += 1;
    return call;
  }

  /** Sets the first call aside, so that later calls can overtake it. */
  hold(): void {
    const call = this.shift();
    if (call !== undefined) this.#held.push(call);
  }

  /** Moves the held calls back to the front, in order. */
  release(): void {
    if (!this.hasHeld) return;
    this.#calls = this.#held.concat(this.#calls.slice(this.#head));
    this.#head = 0;
    this.#held = [];
  }

  /** Records that a queued call ended. Compacts the queue so that ended calls cannot pile up. */
  noteEnded(): void {
    this.#ended += 1;
    const length = this.#held.length + this.#calls.length - this.#head;
    if (this.#ended * 2 < length || this.#ended < compactAt) return;
    this.#held = this.#held.filter((call) => call.open);
    this.#calls = this.#calls.slice(this.#head).filter((call) => call.open);
    this.#head = 0;
    this.#ended = 0;
  }

  *[Symbol.iterator](): IterableIterator<OperationCall> {
    for (const call of this.#held) if (call.open) yield call;
    for (let at = this.#head; at < this.#calls.length; at += 1) {
      const call = this.#calls[at] as OperationCall;
      if (call.open) yield call;
    }
  }
}

/** Compacting is not worthwhile below this many ended calls. */
const compactAt = 64;
