import { lowerBound } from "../prefix-range.js";
import type { Row } from "./record-rows.js";

/** A sorted run of rows. */
export class RowLeaf {
  /** The number of snapshot views when the leaf was created. Later views share the leaf. */
  readonly epoch: number;
  /** The first key, cached because searches read it most often. */
  first: string;
  readonly #rows = new Int32Array(leafRows);
  /**
   * The rows' keys, cached here because looking each one up in its page would take twice as long.
   */
  #keys: string[] = [];

  constructor(epoch: number, first: string) {
    this.epoch = epoch;
    this.first = first;
  }

  get size(): number {
    return this.#keys.length;
  }

  get isFull(): boolean {
    return this.size === leafRows;
  }

  /** Whether the leaf is less than a quarter full. */
  get isSparse(): boolean {
    return this.size < leafRows / 4;
  }

  key(place: number): string {
    return this.#keys[place]!;
  }

  row(place: number): Row {
    return this.#rows[place]!;
  }

  /** Returns the index of the first row whose key is at or after `key`. */
  lowerBound(key: string): number {
    return lowerBound(this.#keys, key);
  }

  /** Inserts the row of `key`. The leaf must not be full. */
  insert(place: number, row: Row, key: string): void {
    this.#rows.copyWithin(place + 1, place, this.size);
    this.#rows[place] = row;
    this.#keys.splice(place, 0, key);
    if (place === 0) this.first = key;
  }

  remove(place: number): void {
    this.#rows.copyWithin(place, place + 1, this.size);
    this.#keys.splice(place, 1);
    if (place === 0) this.first = this.#keys[0] ?? "";
  }

  /** Moves the rows at index `place` and above to a new leaf. */
  splitAt(place: number): RowLeaf {
    const rest = new RowLeaf(this.epoch, this.#keys[place]!);
    rest.#rows.set(this.#rows.subarray(place, this.size));
    rest.#keys = this.#keys.splice(place);
    return rest;
  }

  /** Absorbs the next leaf if the result is at most half full. Returns whether it did. */
  absorb(next: RowLeaf): boolean {
    if (this.size + next.size > leafRows / 2) return false;
    this.#rows.set(next.#rows.subarray(0, next.size), this.size);
    if (this.size === 0) this.first = next.first;
    this.#keys.push(...next.#keys);
    return true;
  }

  copy(epoch: number): RowLeaf {
    const copy = new RowLeaf(epoch, this.first);
    copy.#rows.set(this.#rows);
    copy.#keys = this.#keys.slice();
    return copy;
  }
}

/** Rows per leaf: small enough to shift cheaply, large enough to keep the leaf list short. */
const leafRows = 256;

/** Returns the index of the last leaf that starts at or before `key`, or 0 if there is none. */
export function leafFor(leaves: readonly RowLeaf[], key: string): number {
  let low = 0;
  let high = leaves.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (leaves[middle]!.first <= key) low = middle;
    else high = middle - 1;
  }
  return low;
}
