import { invariant } from "../../../base/invariant.ts";
import { stringToKey } from "../../../wire/codec/key-string.ts";
import { NO_BYTES, putVarint } from "./bytes.ts";
import { Cell, cellBytes } from "./cell.ts";
import { Cursor } from "./cursor.ts";
import { isReadable } from "./damage-list.ts";
import { LeafHints } from "./leaf-hints.ts";
import { type Page, POINTER_BYTES } from "./page.ts";
import type { PageSpace } from "./page-space.ts";
import { SearchKey } from "./search-key.ts";
import { TreeReader } from "./tree-reader.ts";

/**
 * A counted B+ tree that is copied on write. A write has three steps: a seek, `reserve`, after
 * which the caller fills the payload, and `finish`.
 *
 * Invariants: only the root may be empty. Every page above a page of the current epoch is of the
 * current epoch too.
 */
export class Tree extends TreeReader {
  readonly space: PageSpace;
  readonly cursor: Cursor;
  /** The key of the last seek. */
  readonly key = new SearchKey();
  /** Grows with every change, so that readers can tell whether a cursor is still valid. */
  version = 0;

  #exists = false;
  #isInOrder = false;
  #hasNewLeaf = false;
  readonly #pageBytes: number;

  constructor(space: PageSpace) {
    super(space.pager, space.newRoot());
    this.space = space;
    this.hints = new LeafHints();
    this.cursor = new Cursor(space.pager);
    this.#pageBytes = space.pager.sizes.pageBytes;
  }

  /** Replaces the root with a page that has the same cells, or with that of a checkpoint. */
  setRoot(root: Page): void {
    this.top = root;
    this.version++;
  }

  /** Returns the tree as it is now. */
  frozen(): TreeReader {
    return new TreeReader(this.pager, this.top, this.space.freeze());
  }

  /** Moves `cursor` to `key`, and returns whether it exists. */
  seek(key: string): boolean {
    this.#exists = this.cursor.seek(this.top, this.key.set(key));
    return this.#exists;
  }

  /** Moves `cursor` to the end. The caller sets `key`, which must be after all others. */
  seekEnd(): void {
    this.cursor.seekRank(this.top, this.size);
    this.#exists = false;
  }

  /** Whether the cursor is right after the cell that its leaf got last. */
  get followsLastInsert(): boolean {
    const { pages, indexes } = this.cursor;
    return indexes[0] === pages[0]!.inserted + 1;
  }

  /** Makes the pages at the cursor writable, which keeps them in memory. Returns the leaf. */
  own(): Page {
    const { space } = this;
    const { pages, indexes, top } = this.cursor;
    this.version++;
    if (pages[0]!.epoch === space.epoch) return pages[0]!;
    let page = space.writable(this.top);
    this.top = page;
    for (let level = top; level > 0; level--) {
      pages[level] = page;
      page = this.#ownChild(page, indexes[level]!);
    }
    pages[0] = page;
    return page;
  }

  /** Creates or replaces the cell at the cursor. Returns the offset of its payload in the leaf. */
  reserve(payloadBytes: number, largeValues: number): number {
    let leaf = this.own();
    const { key, cursor } = this;
    const bytes = cellBytes(key.length, payloadBytes, largeValues);
    this.#hasNewLeaf = leaf.end + bytes > this.#pageBytes && this.#isAppending;
    if (this.#hasNewLeaf) leaf = this.#startLeaf(bytes);
    const index = cursor.indexes[0]!;
    const freed = this.#exists ? leaf.offsetOf(index + 1) - leaf.offsets[index]! : 0;
    this.#fit(leaf, bytes - freed);
    let at: number;
    if (this.#exists) {
      at = leaf.replace(index, bytes);
      this.#isInOrder = false;
    } else {
      at = leaf.insert(index, bytes);
      this.#isInOrder = index === leaf.inserted + 1;
      leaf.inserted = index;
      this.#grow(1);
    }
    at = key.writeTo(leaf.bytes, putVarint(leaf.bytes, at, key.length));
    return putVarint(leaf.bytes, at, payloadBytes * 4 + largeValues);
  }

  /** Ends a write, and splits the pages that it has overfilled. */
  finish(): void {
    if (this.#hasNewLeaf) this.#splitFrom(1);
    else if (this.cursor.pages[0]!.end > this.#pageBytes) this.#splitFrom(0);
  }

  /** Whether the cursor continues a run of inserts at the end of a leaf that has a parent. */
  get #isAppending(): boolean {
    const { pages, indexes, top } = this.cursor;
    return top > 0 && indexes[0] === pages[0]!.count && this.followsLastInsert;
  }

  /** Moves the cursor to a new leaf after its own. A split would copy the full leaf twice. */
  #startLeaf(bytes: number): Page {
    const { pages, indexes } = this.cursor;
    const [full, parent] = [pages[0]!, pages[1]!];
    const { units } = this.key;
    const separator = new Uint8Array(separatorLength(full, full.count - 1, units, 0));
    for (let at = 0; at < separator.length; at++) separator[at] = units[at]!;
    const leaf = this.space.newPage(0, 1 + bytes);
    this.#fit(parent, cellBytes(separator.length, POINTER_BYTES, 0));
    parent.inserted = ++indexes[1]!;
    parent.insertChild(parent.inserted, separator, leaf);
    full.inserted = -2;
    leaf.inserted = -1;
    pages[0] = leaf;
    indexes[0] = 0;
    return leaf;
  }

  /** Adds a stored leaf without reading it. `from` lies above all other keys, but not above its own. */
  appendLeaf(from: string, leaf: Page): void {
    if (this.size === 0) {
      this.space.release(this.top);
      return this.setRoot(leaf);
    }
    const { cursor } = this;
    let page = this.top.level === 0 ? this.#raiseRoot() : this.space.writable(this.top);
    this.setRoot(page);
    cursor.top = page.level;
    for (; ; page = this.#ownChild(page, page.count - 1)) {
      cursor.pages[page.level] = page;
      cursor.indexes[page.level] = page.count - 1;
      page.size += leaf.size;
      if (page.level === 1) break;
      page.sizes[page.count - 1]! += leaf.size;
    }
    this.#fit(page, cellBytes(from.length, POINTER_BYTES, 0));
    page.inserted = page.count;
    page.insertChild(page.count, stringToKey(from), leaf);
    page.unlinkUnloaded();
    this.#isInOrder = true;
    this.#splitFrom(1);
  }

  #splitFrom(lowest: number): void {
    const { pages, top } = this.cursor;
    for (let level = lowest; level <= top && pages[level]!.end > this.#pageBytes; level++) {
      if (pages[level]!.count < (level === 0 ? 2 : 4)) return;
      this.#split(level);
    }
  }

  /** Removes the cell that `seek` has found. */
  remove(): void {
    invariant(this.#exists, "removing a cell that does not exist");
    const index = this.cursor.indexes[0]!;
    const leaf = this.own();
    leaf.remove(index, index + 1);
    if (index <= leaf.inserted) leaf.inserted--;
    this.#grow(-1);
    this.#exists = false;
    this.#rebalance(0);
  }

  /**
   * Removes the first leaf, or only its first `countMax` cells. Returns how many it removed, which is
   * 0 if damage is in the way.
   */
  removeFirst(countMax: number): number {
    const { cursor } = this;
    if (!isReadable(() => cursor.seekRank(this.top, 0))) return 0;
    const { size, hasLargeValues } = cursor.pages[0]!;
    const isPartial = size > countMax || cursor.top === 0;
    if ((isPartial || hasLargeValues) && !isReadable(() => cursor.leaf)) return 0;
    if (isPartial) {
      const count = Math.min(size, countMax);
      this.own().remove(0, count);
      this.#grow(-count);
      return count;
    }
    // A whole leaf is removed without reading it.
    this.version++;
    let page = this.space.writable(this.top);
    this.top = page;
    for (; ; page = this.#ownChild(page, 0)) {
      cursor.pages[page.level] = page;
      page.size -= size;
      page.sizes[0]! -= size;
      if (page.level === 1) break;
    }
    this.space.release(page.child(0));
    page.remove(0, 1);
    this.#rebalance(1);
    return size;
  }

  #ownChild(parent: Page, index: number): Page {
    const child = this.space.writable(parent.child(index));
    parent.children[index] = child;
    return child;
  }

  #fit(page: Page, moreBytes: number): void {
    if (page.end + moreBytes > page.bytes.length) this.space.resize(page, page.end + moreBytes);
  }

  /** Changes the sizes along the cursor. */
  #grow(cells: number): void {
    const { pages, indexes, top } = this.cursor;
    pages[0]!.size += cells;
    for (let level = 1; level <= top; level++) {
      const page = pages[level]!;
      page.size += cells;
      page.sizes[indexes[level]!]! += cells;
    }
  }

  #split(level: number): void {
    const { space } = this;
    const { pages, indexes, top } = this.cursor;
    const left = pages[level]!;
    const cut = this.#cutOf(left);
    const right = space.newPage(level, 1 + left.end - left.offsets[cut]!);
    right.append(left, cut);
    right.inserted = left.inserted < cut ? -2 : left.inserted - cut;
    const separator = separatorOf(left, cut);
    const parent = level === top ? this.#raiseRoot() : pages[level + 1]!;
    const at = level === top ? 0 : indexes[level + 1]!;
    this.#fit(parent, cellBytes(separator.length, POINTER_BYTES, 0));
    parent.insertChild(at + 1, separator, right);
    parent.inserted = at + 1;
    left.remove(cut, left.count);
    left.size -= right.size;
    parent.sizes[at] = left.size;
    if (left.inserted >= cut) left.inserted = -2;
    if (left.bytes.length > Math.max(left.end, this.#pageBytes)) space.resize(left, left.end);
  }

  /**
   * Returns the index of the first cell that moves. Inserts in key order leave full pages behind,
   * and keep the cells after them out of their way.
   */
  #cutOf(page: Page): number {
    const { count, offsets, inserted } = page;
    const least = page.level === 0 ? 1 : 2;
    if (this.#isInOrder && inserted >= least) {
      const fits = inserted + 1 < count && offsets[inserted + 1]! <= this.#pageBytes;
      return fits ? inserted + 1 : inserted;
    }
    let cut = least;
    while (cut < count - least && offsets[cut]! * 2 < page.end) cut++;
    return cut;
  }

  #raiseRoot(): Page {
    const root = this.space.newPage(this.top.level + 1, this.#pageBytes);
    this.#fit(root, cellBytes(0, POINTER_BYTES, 0));
    root.insertChild(0, NO_BYTES, this.top);
    root.size = this.top.size;
    this.top = root;
    return root;
  }

  /** Removes empty pages and merges sparse ones along the cursor, from `lowest` up. */
  #rebalance(lowest: number): void {
    const { space } = this;
    const { pages, indexes, top } = this.cursor;
    for (let level = lowest; level < top; level++) {
      const page = pages[level]!;
      const parent = pages[level + 1]!;
      const at = indexes[level + 1]!;
      if (page.count === 0) {
        parent.remove(at, at + 1);
        space.release(page);
      } else if (page.end * 4 >= this.#pageBytes) {
        return;
      } else if (!this.#merge(parent, at - 1) && !this.#merge(parent, at)) return;
    }
    while (this.top.level > 0 && this.#tryLoad(this.top) && this.top.count === 1) {
      const old = this.top;
      this.top = old.child(0);
      space.release(old);
    }
  }

  /** Rebalancing is optional, so a damaged neighbor must not fail a write. */
  #tryLoad(page: Page): boolean {
    return page.frame !== undefined || isReadable(() => this.pager.load(page));
  }

  /** Merges the child at `at` with the next one if that leaves a quarter of a page free. */
  #merge(parent: Page, at: number): boolean {
    if (at < 0 || at + 1 >= parent.count) return false;
    const bytes = parent.childBytes(at) + parent.childBytes(at + 1);
    if (bytes * 4 > this.#pageBytes * 3) return false;
    if (!this.#tryLoad(parent.child(at)) || !this.#tryLoad(parent.child(at + 1))) return false;
    const left = this.#ownChild(parent, at);
    const right = this.pager.load(parent.child(at + 1));
    const { keyFrom, keyTo } = cell.open(parent.bytes, parent.offsets[at + 1]!);
    if (left.level === 0) {
      this.#fit(left, right.end);
      left.append(right, 0);
    } else {
      // The first cell of a branch has no key of its own.
      this.#fit(left, right.end + cellBytes(keyTo - keyFrom, POINTER_BYTES, 0));
      left.insertChild(left.count, parent.bytes.subarray(keyFrom, keyTo), right.child(0));
      left.size += right.sizes[0]!;
      left.append(right, 1);
    }
    parent.sizes[at] = left.size;
    parent.remove(at + 1, at + 2);
    this.space.release(right);
    return true;
  }
}

/** Returns a view of a key that separates the cells from `cut` on: the shortest one for a leaf. */
function separatorOf(page: Page, cut: number): Uint8Array {
  const { bytes, keyFrom, keyTo } = cell.open(page.bytes, page.offsets[cut]!);
  if (page.level > 0) return bytes.subarray(keyFrom, keyTo);
  return bytes.subarray(keyFrom, keyFrom + separatorLength(page, cut - 1, bytes, keyFrom));
}

/** Returns how much of a key, which begins at `from`, is needed to sort after the cell at `index`. */
function separatorLength(leaf: Page, index: number, key: ArrayLike<number>, from: number): number {
  const { bytes, keyFrom, keyTo } = cell.open(leaf.bytes, leaf.offsets[index]!);
  let shared = 0;
  while (keyFrom + shared < keyTo && bytes[keyFrom + shared] === key[from + shared]) shared++;
  return shared + 1;
}

const cell = new Cell();
