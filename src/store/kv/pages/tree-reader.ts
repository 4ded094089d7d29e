import type { KeyRange } from "../prefix-range.ts";
import { Cell } from "./cell.ts";
import { Cursor, sizeBefore } from "./cursor.ts";
import type { FilePin } from "./file-pins.ts";
import type { LeafHints } from "./leaf-hints.ts";
import type { Page } from "./page.ts";
import type { Pager } from "./pager.ts";
import { SearchKey } from "./search-key.ts";

/** Reads a tree: the live one, or a frozen one. Keys have one character per byte. */
export class TreeReader {
  readonly pager: Pager;
  /** The leaf of the cell that `find` returned last. */
  found: Page;
  protected top: Page;
  /** Only the live tree has hints. */
  protected hints: LeafHints | undefined = undefined;
  readonly #pin: FilePin | undefined;

  /** A frozen tree has the pin of its files. */
  constructor(pager: Pager, root: Page, pin?: FilePin) {
    this.pager = pager;
    this.top = root;
    this.found = root;
    this.#pin = pin;
  }

  get root(): Page {
    this.markUsed();
    return this.top;
  }

  /** Keeps a frozen tree's files for a while. Every search does so, but moving a cursor does not. */
  markUsed(): void {
    if (this.#pin !== undefined) this.#pin.idleTicks = 0;
  }

  /** The number of cells. */
  get size(): number {
    return this.top.size;
  }

  /** Opens the cell of a key. The next call, on any tree, reuses the returned object. */
  find(key: string): Cell | undefined {
    const { pager } = this;
    let page = this.root;
    wanted.set(key);
    // A search of two levels is as fast as a hint.
    const hints = page.level < 2 ? undefined : this.hints;
    const hash = hints === undefined ? 0 : wanted.hash();
    const hinted = hints?.find(wanted, hash);
    if (hinted !== undefined) {
      // Evicting a branch would cut off its leaves.
      for (let used: Page | undefined = hinted; used; used = used.parent) used.isUsed = true;
      return this.#open(hinted, hints!.index);
    }
    const { reads } = pager;
    pager.load(page);
    while (page.level > 0) page = pager.load(page.child(page.search(wanted)));
    const at = page.search(wanted);
    if (!wanted.isExact) return undefined;
    // A read may have evicted a branch above the leaf. Writes would then never reach this object.
    if (pager.reads === reads) hints?.add(hash, page, at);
    return this.#open(page, at);
  }

  #open(leaf: Page, index: number): Cell {
    this.found = leaf;
    return cell.open(leaf.bytes, leaf.offsets[index]!);
  }

  /** Returns the number of keys before `key`. */
  rank(key: string): number {
    const { pager } = this;
    wanted.set(key);
    let rank = 0;
    let page = pager.load(this.root);
    while (page.level > 0) {
      const at = page.search(wanted);
      rank += sizeBefore(page, at);
      page = pager.load(page.child(at));
    }
    return rank + page.search(wanted);
  }

  /** Counts the keys of a range without visiting them. */
  count({ from, to }: KeyRange): number {
    if (from >= to) return 0;
    wanted.set(from);
    wantedEnd.set(to);
    // A range within one leaf needs no sums of the pages before it.
    for (let page = this.pager.load(this.root); ;) {
      const first = page.search(wanted);
      const last = page.search(wantedEnd);
      if (page.level === 0) return last - first;
      if (first < last) return this.rank(to) - this.rank(from);
      page = this.pager.load(page.child(first));
    }
  }

  /** Returns a cursor at the place of `key`. It needs `settle` before it reads a cell. */
  cursorAt(key: string): Cursor {
    const cursor = new Cursor(this.pager);
    cursor.seek(this.root, wanted.set(key));
    return cursor;
  }

  /** Returns a cursor at the cell that has `rank` cells before it. */
  cursorAtRank(rank: number): Cursor {
    const cursor = new Cursor(this.pager);
    cursor.seekRank(this.root, rank);
    return cursor;
  }

  /** Yields the cells from `key` on. Each is valid until any tree is used again. */
  *cellsFrom(key: string): Generator<Cell, void> {
    const cursor = this.cursorAt(key);
    for (let has = cursor.settle(); has; has = cursor.next()) {
      this.markUsed();
      yield cursor.cell();
    }
  }
}

const wanted = new SearchKey();
const wantedEnd = new SearchKey();
const cell = new Cell();
