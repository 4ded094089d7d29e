import type { Row } from "./record-rows.js";
import { leafFor, RowLeaf } from "./row-leaf.js";

/**
 * A group of adjacent leaves with the size of each, so that rows can be counted without visiting
 * them.
 *
 * Invariant: no leaf is empty, and in every pair of adjacent leaves at least one is a quarter full
 * or more.
 */
export class RowBranch {
  /** The number of snapshot views when the branch was created. Later views share it. */
  readonly epoch: number;
  /** Total number of rows in all leaves. */
  size = 0;
  #leaves: RowLeaf[] = [];
  /** The leaf sizes, stored contiguously so that summing them touches no leaf. */
  readonly #sizes = new Int32Array(branchLeaves);
  /** The leaf that was emptied last. See `KeyOrder`. */
  #spare: RowLeaf | undefined;

  constructor(epoch: number) {
    this.epoch = epoch;
  }

  get leaves(): readonly RowLeaf[] {
    return this.#leaves;
  }

  /** The first key. The branch must not be empty. */
  get first(): string {
    return this.#leaves[0]!.first;
  }

  get isFull(): boolean {
    return this.#leaves.length === branchLeaves;
  }

  get isSparse(): boolean {
    return this.#leaves.length < branchLeaves / 4;
  }

  /** Returns the number of rows before a leaf. */
  rowsBefore(leaf: number): number {
    const sizes = this.#sizes;
    let rows = 0;
    for (let at = 0; at < leaf; at++) rows += sizes[at]!;
    return rows;
  }

  /** Adds the row of `key`. The branch must not be full, but may become full. */
  add(key: string, row: Row): void {
    if (this.#leaves.length === 0) this.#put(0, this.#spare ?? new RowLeaf(this.epoch, key));
    const at = leafFor(this.#leaves, key);
    const leaf = this.#writable(at);
    const place = leaf.lowerBound(key);
    this.size++;
    if (!leaf.isFull) {
      leaf.insert(place, row, key);
      this.#sizes[at]!++;
    } else if (place === leaf.size && at === this.#leaves.length - 1) {
      // Start a new leaf instead of splitting, so that inserts in key order (as when restoring a
      // snapshot) fill each leaf.
      const next = new RowLeaf(this.epoch, key);
      next.insert(0, row, key);
      this.#put(at + 1, next);
    } else {
      const half = leaf.size >>> 1;
      const rest = leaf.splitAt(half);
      if (place <= half) leaf.insert(place, row, key);
      else rest.insert(place - half, row, key);
      this.#sizes[at] = leaf.size;
      this.#put(at + 1, rest);
    }
  }

  /** Removes the row of `key`, which must be in this branch. */
  remove(key: string): void {
    const at = leafFor(this.#leaves, key);
    const leaf = this.#writable(at);
    leaf.remove(leaf.lowerBound(key));
    this.size--;
    this.#sizes[at]!--;
    if (!leaf.isSparse) return;
    if (this.#merge(at) || (at > 0 && this.#merge(at - 1))) return;
    if (leaf.size > 0) return;
    this.#drop(at);
    this.#spare = leaf;
  }

  /**
   * Moves the upper half of the leaves to a new branch. Moves only the last leaf if it is new, as
   * with inserts in key order.
   */
  split(): RowBranch {
    const leaves = this.#leaves;
    const from = this.#sizes[leaves.length - 1] === 1 ? leaves.length - 1 : leaves.length >>> 1;
    const rest = new RowBranch(this.epoch);
    rest.#appendLeaves(this.#sizes, leaves.splice(from), from);
    this.size -= rest.size;
    return rest;
  }

  /** Absorbs the next branch if the result is at most half full. Returns whether it did. */
  absorb(next: RowBranch): boolean {
    if (this.#leaves.length + next.#leaves.length > branchLeaves / 2) return false;
    this.#appendLeaves(next.#sizes, next.#leaves, 0);
    return true;
  }

  copy(epoch: number): RowBranch {
    const copy = new RowBranch(epoch);
    copy.#appendLeaves(this.#sizes, this.#leaves, 0);
    return copy;
  }

  /** Appends leaves whose sizes start at index `from` of `sizes`. */
  #appendLeaves(sizes: Int32Array, leaves: readonly RowLeaf[], from: number): void {
    const own = this.#leaves.length;
    for (let at = 0; at < leaves.length; at++) {
      const size = sizes[from + at]!;
      this.#sizes[own + at] = size;
      this.size += size;
    }
    this.#leaves = own === 0 ? leaves.slice() : this.#leaves.concat(leaves);
  }

  /** Merges the leaf at `at` with the next one if the result is at most half full. */
  #merge(at: number): boolean {
    const next = this.#leaves[at + 1];
    if (next === undefined) return false;
    const leaf = this.#writable(at);
    if (!leaf.absorb(next)) return false;
    this.#sizes[at] = leaf.size;
    this.#drop(at + 1);
    return true;
  }

  #put(at: number, leaf: RowLeaf): void {
    this.#sizes.copyWithin(at + 1, at, this.#leaves.length);
    this.#sizes[at] = leaf.size;
    this.#leaves.splice(at, 0, leaf);
  }

  #drop(at: number): void {
    this.#sizes.copyWithin(at, at + 1, this.#leaves.length);
    this.#leaves.splice(at, 1);
  }

  #writable(at: number): RowLeaf {
    const leaf = this.#leaves[at]!;
    if (leaf.epoch === this.epoch) return leaf;
    const own = leaf.copy(this.epoch);
    this.#leaves[at] = own;
    return own;
  }
}

/** Leaves per branch. Copies stay cheap, and a few hundred branches hold ten million rows. */
const branchLeaves = 256;

/** Returns the index of the last branch that starts at or before `key`, or 0 if there is none. */
export function branchFor(branches: readonly RowBranch[], key: string): number {
  let low = 0;
  let high = branches.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (branches[middle]!.first <= key) low = middle;
    else high = middle - 1;
  }
  return low;
}
