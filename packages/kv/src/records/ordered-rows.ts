import { countWork } from "@d-engine/core";
import type { KeyRange } from "../prefix-range.js";
import type { Row } from "./record-rows.js";
import { branchFor, type RowBranch } from "./row-branch.js";
import { leafFor } from "./row-leaf.js";

/** Called with each row in order. Return `false` to stop. */
export type RowVisitor = (key: string, row: Row) => boolean;

/** Reads rows in key order from a sorted list of branches. */
export class OrderedRows {
  readonly #branches: readonly RowBranch[];

  constructor(branches: readonly RowBranch[]) {
    this.#branches = branches;
  }

  find(key: string): Row | undefined {
    const leaves = this.#branches[branchFor(this.#branches, key)]?.leaves;
    const leaf = leaves?.[leafFor(leaves, key)];
    const place = leaf?.lowerBound(key);
    if (leaf === undefined || place === undefined || place === leaf.size) return undefined;
    const row = leaf.row(place);
    return leaf.key(place) === key ? row : undefined;
  }

  /** Counts the rows in `range` without visiting them. */
  count({ from, to }: KeyRange): number {
    return Math.max(0, this.#rowsBefore(to) - this.#rowsBefore(from));
  }

  /** The branches must not change during the walk. */
  walk(range: KeyRange, visit: RowVisitor): void {
    countWork("reading keys", this.#walk(range, visit));
  }

  /** Like `walk`, in descending order. */
  walkBack(range: KeyRange, visit: RowVisitor): void {
    countWork("reading keys", this.#walkBack(range, visit));
  }

  /** Returns the number of rows visited. */
  #walk({ from, to }: KeyRange, visit: RowVisitor): number {
    const branches = this.#branches;
    let rows = 0;
    for (let at = branchFor(branches, from); at < branches.length; at++) {
      const { leaves } = branches[at]!;
      for (let i = leafFor(leaves, from); i < leaves.length; i++) {
        const leaf = leaves[i]!;
        for (let place = leaf.lowerBound(from); place < leaf.size; place++) {
          rows++;
          if (leaf.key(place) >= to || !visit(leaf.key(place), leaf.row(place))) return rows;
        }
      }
    }
    return rows;
  }

  #walkBack({ from, to }: KeyRange, visit: RowVisitor): number {
    const branches = this.#branches;
    let rows = 0;
    for (let at = branchFor(branches, to); at >= 0 && at < branches.length; at--) {
      const { leaves } = branches[at]!;
      for (let i = leafFor(leaves, to); i >= 0; i--) {
        const leaf = leaves[i]!;
        for (let place = leaf.lowerBound(to) - 1; place >= 0; place--) {
          rows++;
          if (leaf.key(place) < from || !visit(leaf.key(place), leaf.row(place))) return rows;
        }
      }
    }
    return rows;
  }

  #rowsBefore(key: string): number {
    const branches = this.#branches;
    const at = branchFor(branches, key);
    const branch = branches[at];
    if (branch === undefined) return 0;
    let rows = 0;
    for (let before = 0; before < at; before++) rows += branches[before]!.size;
    const leaf = leafFor(branch.leaves, key);
    return rows + branch.rowsBefore(leaf) + branch.leaves[leaf]!.lowerBound(key);
  }
}
