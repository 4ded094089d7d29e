import { OrderedRows } from "./ordered-rows.js";
import type { Row } from "./record-rows.js";
import { branchFor, RowBranch } from "./row-branch.js";

/**
 * Keeps the keys in byte order, as a list of branches that each hold leaves. A snapshot view copies
 * only the list; a shared branch or leaf is copied on its first change.
 *
 * Invariant: no branch is empty, and in every pair of adjacent branches at least one is a quarter
 * full or more.
 */
export class KeyOrder {
  readonly #branches: RowBranch[] = [];
  /** The live rows in key order. */
  readonly present = new OrderedRows(this.#branches);
  /** The number of snapshot views taken so far. */
  #epoch = 0;
  /** The branch that was emptied last. A store that holds only locks is emptied all the time. */
  #spare: RowBranch | undefined;

  /** The number of leaves, which determines memory use. */
  get leaves(): number {
    return this.#branches.reduce((sum, { leaves }) => sum + leaves.length, 0);
  }

  /** Adds the row of a new `key`. */
  add(key: string, row: Row): void {
    if (this.#branches.length === 0) this.#branches.push(this.#spare ?? new RowBranch(this.#epoch));
    const at = this.#branches.length === 1 ? 0 : branchFor(this.#branches, key);
    const branch = this.#writable(at);
    branch.add(key, row);
    if (branch.isFull) this.#branches.splice(at + 1, 0, branch.split());
  }

  /** Removes the row of an existing `key`. */
  remove(key: string): void {
    const at = branchFor(this.#branches, key);
    const branch = this.#writable(at);
    branch.remove(key);
    if (!branch.isSparse) return;
    if (this.#merge(at) || (at > 0 && this.#merge(at - 1))) return;
    if (branch.size === 0) [this.#spare] = this.#branches.splice(at, 1);
  }

  /** Returns an immutable view of the current order. */
  view(): OrderedRows {
    this.#epoch++;
    return new OrderedRows(this.#branches.slice());
  }

  /** Merges the branch at `at` with the next one if the result is at most half full. */
  #merge(at: number): boolean {
    const next = this.#branches[at + 1];
    if (next === undefined || !this.#writable(at).absorb(next)) return false;
    this.#branches.splice(at + 1, 1);
    return true;
  }

  #writable(at: number): RowBranch {
    const branch = this.#branches[at]!;
    if (branch.epoch === this.#epoch) return branch;
    const own = branch.copy(this.#epoch);
    this.#branches[at] = own;
    return own;
  }
}
