import { Cell } from "./cell.ts";
import type { Page } from "./page.ts";
import type { Pager } from "./pager.ts";
import type { SearchKey } from "./search-key.ts";

/**
 * A position in a tree: at a cell, or after the last cell of a leaf. Its pages may be unloaded at
 * any time, and are then read again. A change to the tree invalidates it.
 */
export class Cursor {
  /** The page at each level, from the leaf up, and the index within it. */
  readonly pages: Page[] = [];
  readonly indexes: number[] = [];
  /** The level of the root. */
  top = 0;
  readonly #pager: Pager;
  readonly #cell = new Cell();

  constructor(pager: Pager) {
    this.#pager = pager;
  }

  /** The leaf, loaded. */
  get leaf(): Page {
    return this.#pager.loadCold(this.pages[0]!);
  }

  /** Whether the cursor is at a cell. */
  get isValid(): boolean {
    return this.indexes[0]! < this.pages[0]!.size;
  }

  /** The number of cells before the cursor. */
  get rank(): number {
    let rank = this.indexes[0]!;
    for (let level = 1; level <= this.top; level++) {
      rank += sizeBefore(this.#pager.loadCold(this.pages[level]!), this.indexes[level]!);
    }
    return rank;
  }

  /** Opens the cell at the cursor. */
  cell(): Cell {
    const { bytes, offsets } = this.leaf;
    return this.#cell.open(bytes, offsets[this.indexes[0]!]!);
  }

  /** Moves to where `key` is or belongs, and returns whether it exists. */
  seek(root: Page, key: SearchKey): boolean {
    this.#begin(root);
    for (let page = root; ; page = page.child(this.indexes[page.level]!)) {
      this.pages[page.level] = this.#pager.load(page);
      this.indexes[page.level] = page.search(key);
      if (page.level === 0) return key.isExact;
    }
  }

  /** Moves to the cell that has `rank` cells before it, or to the end for the size of the tree. */
  seekRank(root: Page, rank: number): void {
    this.#begin(root);
    let left = rank;
    let page = root;
    for (; page.level > 0; page = page.child(this.indexes[page.level]!)) {
      const { sizes, count, size } = this.#pager.load(page);
      let at = 0;
      if (left * 2 < size) {
        for (; left >= sizes[at]!; at++) left -= sizes[at]!;
      } else {
        left -= size - sizes[count - 1]!;
        for (at = count - 1; left < 0;) left += sizes[--at]!;
      }
      this.pages[page.level] = page;
      this.indexes[page.level] = at;
    }
    this.pages[0] = page;
    this.indexes[0] = left;
  }

  /** Moves on to a cell if the cursor is after the last one of its leaf. Returns `isValid`. */
  settle(): boolean {
    return this.isValid || this.#nextLeaf(1);
  }

  /** Moves to the next cell. Returns false at the end of the tree. */
  next(): boolean {
    return ++this.indexes[0]! < this.pages[0]!.size || this.#nextLeaf(1);
  }

  /** Moves to the previous cell. Returns false at the start of the tree. */
  previous(): boolean {
    if (this.indexes[0] === 0) return this.#nextLeaf(-1);
    this.indexes[0]!--;
    return true;
  }

  #begin(root: Page): void {
    this.top = root.level;
    while (this.indexes.length <= root.level) {
      this.pages.push(root);
      this.indexes.push(0);
    }
  }

  #nextLeaf(step: 1 | -1): boolean {
    const { pages, indexes } = this;
    let level = 1;
    for (; level <= this.top; level++) {
      const at = indexes[level]! + step;
      if (at >= 0 && at < pages[level]!.count) break;
    }
    if (level > this.top) return false;
    indexes[level]! += step;
    for (; level > 0; level--) {
      const child = this.#pager.loadCold(pages[level]!).child(indexes[level]!);
      pages[level - 1] = this.#pager.loadCold(child);
      indexes[level - 1] = step === 1 ? 0 : child.count - 1;
    }
    return true;
  }
}

/** Returns the number of cells in the children before `index` of a loaded branch. */
export function sizeBefore({ sizes, count, size }: Page, index: number): number {
  let sum = 0;
  if (index * 2 < count) {
    for (let at = 0; at < index; at++) sum += sizes[at]!;
    return sum;
  }
  for (let at = index; at < count; at++) sum += sizes[at]!;
  return size - sum;
}
