import { invariant } from "../../../base/invariant.ts";
import {
  ADDRESS_BYTES,
  type Address,
  LargeValue,
  lengthAt,
  putAddress,
  readAddress,
} from "./address.ts";
import {
  copyBytes,
  getUint32,
  getUint40,
  NO_BYTES,
  putUint32,
  putUint40,
  putVarint,
} from "./bytes.ts";
import { Cell, cellBytes } from "./cell.ts";
import type { LeafHints } from "./leaf-hints.ts";
import { Cached, type Frame, type Frames, NO_OFFSETS } from "./page-cache.ts";
import type { SearchKey } from "./search-key.ts";

/**
 * A node of a counted B+ tree. It has the same bytes in memory and on disk: its level, which is 0
 * for a leaf, and then its cells in key order (see `Cell`).
 *
 * A branch has one cell per child. Its key is at or below every key in that child, and above every
 * key in the one before; the key of the first cell has no meaning. Its payload is a pointer: the
 * child's address, the oldest file that its subtree refers to (4 bytes), the number of cells in
 * its leaves (5 bytes), and whether the child is a leaf with large values (1 byte).
 *
 * A page is changed until a flush has stored it. A stored page never changes, and may be unloaded.
 */
export class Page extends Cached implements Address {
  readonly level: number;
  /** The epoch that created the page, and in which it may change. See `PageSpace`. */
  readonly epoch: number;
  isStored = false;
  file = 0;
  offset = 0;
  length = 0;
  crc = 0;
  oldestFile = 0;
  /** The number of cells in the leaves below. */
  size = 0;
  /** For a changed page, this may be true although the last large value is gone. */
  hasLargeValues = false;

  /** `undefined` while the page is not loaded. */
  frame: Frame | undefined = undefined;
  bytes: Uint8Array = NO_BYTES;
  offsets: Int32Array = NO_OFFSETS;
  /** The number of cells, and the offset after the last one. */
  count = 0;
  end = 1;
  /** The size of each child. */
  sizes: number[] = noNumbers;
  /** The children in memory. Where one is set, it overrides the pointer in its cell. */
  children: (Page | undefined)[] = noPages;
  /** The stored branch that lists this page in `children`, so that unloading can unlink it. */
  parent: Page | undefined = undefined;
  /** The large values that are not stored yet. Their cells have file 0, and the key as offset. */
  unstored: Map<number, LargeValue> | undefined = undefined;
  /** The index of the cell that was inserted last, to detect inserts in key order. */
  inserted = -2;
  /** The hints that refer to this leaf, and its slot there. */
  hints: LeafHints | undefined = undefined;
  hintSlot = 0;

  constructor(level: number, epoch: number) {
    super();
    this.level = level;
    this.epoch = epoch;
  }

  /** Returns the stored page that a pointer refers to. It is not loaded. */
  static at(bytes: Uint8Array, at: number, level: number): Page {
    const page = new Page(level, -1);
    page.isStored = true;
    readAddress(bytes, at, page);
    page.oldestFile = getUint32(bytes, at + ADDRESS_BYTES);
    page.size = getUint40(bytes, at + sizeOffset);
    page.hasLargeValues = bytes[at + sizeOffset + 5] === 1;
    return page;
  }

  putPointer(bytes: Uint8Array, at: number): void {
    putAddress(bytes, at, this);
    putUint32(bytes, at + ADDRESS_BYTES, this.oldestFile);
    putUint40(bytes, at + sizeOffset, this.size);
    bytes[at + sizeOffset + 5] = this.hasLargeValues ? 1 : 0;
  }

  /** The memory that the page takes while it is loaded. */
  get memoryBytes(): number {
    const lists = this.offsets.byteLength + (this.level === 0 ? 0 : 16 * this.count);
    return this.bytes.length + pageOverheadBytes + lists;
  }

  use(frame: Frame): void {
    this.frame = frame;
    this.bytes = frame.bytes;
    this.offsets = frame.offsets;
  }

  /** Moves the cells to a frame that fits `bytes`. */
  resize(bytes: number, frames: Frames): void {
    const old = this.frame;
    this.#copyCells(this, frames.take(bytes));
    if (old !== undefined) frames.give(old);
  }

  /** Takes the content of a loaded page. It gets `frame`, or else the frame of `source`. */
  become(source: Page, frame: Frame | undefined): void {
    this.size = source.size;
    this.count = source.count;
    this.end = source.end;
    this.inserted = source.inserted;
    this.hasLargeValues = source.hasLargeValues;
    if (this.level > 0) {
      this.sizes = source.sizes.slice();
      this.children = source.children.slice();
    }
    if (source.unstored !== undefined) this.unstored = new Map(source.unstored);
    if (frame !== undefined) return this.#copyCells(source, frame);
    this.use(source.frame!);
    source.#unload();
  }

  #copyCells(source: Page, frame: Frame): void {
    copyBytes(source.bytes, 1, source.end, frame.bytes, 1);
    frame.bytes[0] = this.level;
    const { offsets, count } = source;
    if (frame.offsets.length < count) frame.offsets = new Int32Array(offsets.length);
    for (let i = 0; i < count; i++) frame.offsets[i] = offsets[i]!;
    this.use(frame);
  }

  /** Returns the offsets, with room for this many cells. */
  #offsetsFor(count: number): Int32Array {
    if (count <= this.offsets.length) return this.offsets;
    const offsets = new Int32Array(Math.max(16, 2 * count));
    offsets.set(this.offsets);
    this.frame!.offsets = offsets;
    this.offsets = offsets;
    return offsets;
  }

  override drop(frames: Frames): void {
    // The next search creates new objects for the pages below, and writes would replace only those.
    this.#forgetHints();
    this.discard(frames);
  }

  /** Unloads a page that the live tree no longer has. */
  discard(frames: Frames): void {
    if (this.frame !== undefined) frames.give(this.frame);
    this.#unload();
  }

  #forgetHints(): void {
    this.hints?.forget(this);
    for (const child of this.children) if (child !== undefined) child.#forgetHints();
  }

  #unload(): void {
    const siblings = this.parent?.children;
    const at = siblings?.indexOf(this) ?? -1;
    if (at >= 0) siblings![at] = undefined;
    this.parent = undefined;
    this.frame = undefined;
    this.bytes = NO_BYTES;
    this.offsets = NO_OFFSETS;
    this.sizes = noNumbers;
    this.children = noPages;
  }

  /** Finds the cells of a page that was read into its frame. Returns false if it is malformed. */
  parse(): boolean {
    const { bytes, length, level } = this;
    let { offsets } = this;
    if (length < 1 || bytes[0] !== level) return false;
    const sizes: number[] = level === 0 ? noNumbers : [];
    let [count, size, at] = [0, 0, 1];
    let hasLargeValues = false;
    while (at < length) {
      if (count === offsets.length) offsets = this.#offsetsFor(count + 1);
      offsets[count++] = at;
      at = cell.open(bytes, at).end;
      if (!(at <= length)) return false;
      if (level === 0) {
        hasLargeValues ||= cell.largeValues > 0;
        continue;
      }
      if (cell.to - cell.at !== POINTER_BYTES || cell.largeValues > 0) return false;
      const below = getUint40(bytes, cell.at + sizeOffset);
      if (below === 0) return false;
      sizes.push(below);
      size += below;
    }
    this.count = count;
    this.end = length;
    this.sizes = sizes;
    if (level > 0) this.children = new Array<Page | undefined>(count).fill(undefined);
    if (hasLargeValues !== this.hasLargeValues) return false;
    return level === 0 ? count === this.size : count > 0 && size === this.size;
  }

  /**
   * Returns the index of the first cell at or after `key` in a leaf, or of the child that covers
   * `key` in a branch. Comparisons skip the bytes that all keys in the remaining range share.
   */
  search(key: SearchKey): number {
    const { bytes, offsets } = this;
    const { units, length } = key;
    const skipped = this.level === 0 ? 0 : 1;
    let { sharedBelow, sharedAbove } = key;
    let low = skipped;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      let at = offsets[middle]!;
      let keyBytes = bytes[at++]!;
      if (keyBytes >= 0x80) {
        at = cell.open(bytes, at - 1).keyFrom;
        keyBytes = cell.keyTo - at;
      }
      const end = Math.min(keyBytes, length);
      let i = Math.min(sharedBelow, sharedAbove);
      while (i < end && bytes[at + i] === units[i]) i++;
      const order = i < end ? bytes[at + i]! - units[i]! : keyBytes - length;
      if (order > 0) {
        high = middle;
        sharedAbove = i;
        continue;
      }
      sharedBelow = i;
      low = middle + 1;
      if (order === 0 && skipped === 0) {
        key.isExact = true;
        return middle;
      }
    }
    key.isExact = false;
    key.sharedBelow = sharedBelow;
    key.sharedAbove = sharedAbove;
    return low - skipped;
  }

  /** Whether the cell at `index` exists and has this key. */
  hasKeyAt(index: number, { units, length }: SearchKey): boolean {
    if (index >= this.count) return false;
    const { bytes, keyFrom, keyTo } = cell.open(this.bytes, this.offsets[index]!);
    if (keyTo - keyFrom !== length) return false;
    for (let i = 0; i < length; i++) if (bytes[keyFrom + i] !== units[i]) return false;
    return true;
  }

  /** Returns the offset of a cell, or `end` for the index after the last one. */
  offsetOf(index: number): number {
    return index < this.count ? this.offsets[index]! : this.end;
  }

  /** Returns the offset of the pointer in a branch's cell. */
  pointerAt(index: number): number {
    return this.offsetOf(index + 1) - POINTER_BYTES;
  }

  /** Returns a child, which may not be loaded. */
  child(index: number): Page {
    let child = this.children[index];
    if (child === undefined) {
      child = Page.at(this.bytes, this.pointerAt(index), this.level - 1);
      this.children[index] = child;
      if (this.isStored) child.parent = this;
    }
    return child;
  }

  /** Replaces the children that have been unloaded with pointers. The page must be writable. */
  unlinkUnloaded(): void {
    const { children } = this;
    for (let at = 0; at < children.length; at++) {
      const child = children[at];
      if (child === undefined || !child.isStored || child.frame !== undefined) continue;
      child.putPointer(this.bytes, this.pointerAt(at));
      children[at] = undefined;
    }
  }

  /** Returns the length of a child without loading it. */
  childBytes(index: number): number {
    const child = this.children[index];
    if (child === undefined) return lengthAt(this.bytes, this.pointerAt(index));
    return child.isStored ? child.length : child.end;
  }

  /** Reads the oldest file of a child's subtree from its pointer. */
  oldestFileOf(index: number): number {
    return getUint32(this.bytes, this.pointerAt(index) + ADDRESS_BYTES);
  }

  /** Makes a gap of `bytes` for a new cell at `index`. The frame must be large enough. */
  insert(index: number, bytes: number): number {
    const offsets = this.#offsetsFor(this.count + 1);
    const at = this.offsetOf(index);
    if (at < this.end) this.bytes.copyWithin(at + bytes, at, this.end);
    for (let i = this.count; i > index; i--) offsets[i] = offsets[i - 1]! + bytes;
    offsets[index] = at;
    this.count++;
    this.end += bytes;
    return at;
  }

  /** Changes the length of a cell to `bytes`, and discards its content. */
  replace(index: number, bytes: number): number {
    const { offsets } = this;
    const at = offsets[index]!;
    const next = this.offsetOf(index + 1);
    if (this.unstored !== undefined) this.#moveUnstored(index, index + 1, undefined);
    const growth = at + bytes - next;
    if (growth === 0) return at;
    this.bytes.copyWithin(at + bytes, next, this.end);
    for (let i = index + 1; i < this.count; i++) offsets[i]! += growth;
    this.end += growth;
    return at;
  }

  /** Removes the cells [`from`, `to`). */
  remove(from: number, to: number): void {
    const { offsets } = this;
    if (this.unstored !== undefined) this.#moveUnstored(from, to, undefined);
    const next = this.offsetOf(to);
    const bytes = next - offsets[from]!;
    if (next < this.end) this.bytes.copyWithin(next - bytes, next, this.end);
    for (let i = to; i < this.count; i++) offsets[i - to + from] = offsets[i]! - bytes;
    this.count -= to - from;
    this.end -= bytes;
    if (this.level === 0) return;
    this.sizes.splice(from, to - from);
    this.children.splice(from, to - from);
  }

  /** Appends the cells of `source` from `first` on. The frame must be large enough. */
  append(source: Page, first: number): void {
    const from = source.offsetOf(first);
    const offsets = this.#offsetsFor(this.count + source.count - first);
    for (let i = first; i < source.count; i++) {
      offsets[this.count++] = source.offsets[i]! - from + this.end;
      this.size += this.level === 0 ? 1 : source.sizes[i]!;
    }
    this.end = copyBytes(source.bytes, from, source.end, this.bytes, this.end);
    this.hasLargeValues ||= source.hasLargeValues;
    if (source.unstored !== undefined) source.#moveUnstored(first, source.count, this);
    if (this.level === 0) return;
    this.sizes = this.sizes.concat(source.sizes.slice(first));
    this.children = this.children.concat(source.children.slice(first));
  }

  /** Adds a child to a branch. `key` is a view, and the frame must be large enough. */
  insertChild(index: number, key: Uint8Array, child: Page): void {
    const { bytes } = this;
    let at = this.insert(index, cellBytes(key.length, POINTER_BYTES, 0));
    at = putVarint(bytes, at, key.length);
    putVarint(bytes, copyBytes(key, 0, key.length, bytes, at), POINTER_BYTES * 4);
    if (this.sizes === noNumbers) [this.sizes, this.children] = [[], []];
    this.sizes.splice(index, 0, child.size);
    this.children.splice(index, 0, child);
  }

  /** Returns the large value whose address is at `at`. */
  largeValue(at: number): LargeValue {
    if (getUint32(this.bytes, at) === 0) {
      const held = this.unstored?.get(getUint40(this.bytes, at + 4));
      invariant(held !== undefined, "a cell refers to a value that its page does not hold");
      return held;
    }
    const value = new LargeValue(undefined);
    readAddress(this.bytes, at, value);
    return value;
  }

  /** Writes the address of a large value. `id` is unique, and stands in until it has one. */
  putLargeValue(at: number, value: LargeValue, id: number): void {
    this.hasLargeValues = true;
    if (value.bytes === undefined) return putAddress(this.bytes, at, value);
    putAddress(this.bytes, at, { file: 0, offset: id, length: value.length, crc: 0 });
    this.unstored ??= new Map();
    this.unstored.set(id, value);
  }

  /** Returns the offsets of the addresses of the large values in the cells [`from`, `to`). */
  largeValueOffsets(from = 0, to: number = this.count): readonly number[] {
    if (!this.hasLargeValues) return noNumbers;
    const found: number[] = [];
    for (let i = from; i < to; i++) {
      const { end } = cell.open(this.bytes, this.offsets[i]!);
      for (let at = cell.to; at < end; at += ADDRESS_BYTES) found.push(at);
    }
    return found;
  }

  /** Hands the unstored values of some cells to `heir`, or forgets them if there is none. */
  #moveUnstored(from: number, to: number, heir: Page | undefined): void {
    for (const at of this.largeValueOffsets(from, to)) {
      if (getUint32(this.bytes, at) !== 0) continue;
      const id = getUint40(this.bytes, at + 4);
      if (heir === undefined) {
        this.unstored!.delete(id);
      } else {
        heir.unstored ??= new Map();
        heir.unstored.set(id, this.largeValue(at));
      }
    }
  }
}

const sizeOffset = ADDRESS_BYTES + 4;
export const POINTER_BYTES = sizeOffset + 6;

/** The page object, its frame, and the objects behind a typed array. */
const pageOverheadBytes = 600;

const cell = new Cell();
const noNumbers: number[] = [];
const noPages: (Page | undefined)[] = [];
