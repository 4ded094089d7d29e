/**
 * An unbounded FIFO queue backed by a ring buffer. `shift` is cheap at any length, and repeatedly
 * filling and draining the queue does not allocate.
 */
export class Fifo<T> {
  /** The length is always a power of two. */
  #ring: (T | undefined)[] = new Array(slotsMin).fill(undefined);
  #head = 0;
  /** The number of items. Only the queue changes it. */
  length = 0;

  push(item: T): void {
    if (this.length === this.#ring.length) this.#resize(this.#ring.length * 2);
    this.#ring[(this.#head + this.length) & (this.#ring.length - 1)] = item;
    this.length += 1;
  }

  /** Returns the oldest item, or `undefined` if the queue is empty. */
  peek(): T | undefined {
    return this.#ring[this.#head];
  }

  /** Returns the newest item, or `undefined` if the queue is empty. */
  peekLast(): T | undefined {
    return this.length === 0 ? undefined : this.#ring[this.#slot(this.length - 1)];
  }

  shift(): T | undefined {
    if (this.length === 0) return undefined;
    const item = this.#ring[this.#head];
    this.#ring[this.#head] = undefined;
    this.#head = (this.#head + 1) & (this.#ring.length - 1);
    this.length -= 1;
    // Shrink the ring after a burst.
    if (this.length * 4 < this.#ring.length && this.#ring.length > slotsKept) {
      this.#resize(this.#ring.length / 2);
    }
    return item;
  }

  /** Drops every item for which `keep` is false; the others stay in order. */
  retain(keep: (item: T) => boolean): void {
    for (let left = this.length; left > 0; left -= 1) {
      const item = this.shift() as T;
      if (keep(item)) this.push(item);
    }
  }

  *[Symbol.iterator](): IterableIterator<T> {
    for (let at = 0; at < this.length; at += 1) yield this.#ring[this.#slot(at)] as T;
  }

  /** Returns the ring index of the item at offset `at` from the oldest. */
  #slot(at: number): number {
    return (this.#head + at) & (this.#ring.length - 1);
  }

  #resize(slots: number): void {
    const ring: (T | undefined)[] = new Array(slots).fill(undefined);
    for (let at = 0; at < this.length; at += 1) ring[at] = this.#ring[this.#slot(at)];
    this.#ring = ring;
    this.#head = 0;
  }
}

const slotsMin = 16;
/** Rings up to this size never shrink. */
const slotsKept = 256;
