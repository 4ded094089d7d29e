import { invariant } from "../../../base/invariant.ts";
import { countWork } from "../../../base/work.ts";
import type { PageFlush } from "../../../raft/ports/page-store.ts";
import { ADDRESS_BYTES, type Address, type LargeValue, putAddress } from "./address.ts";
import { copyBytes, getUint32 } from "./bytes.ts";
import type { Page } from "./page.ts";
import { FileBytes, type PageSpace } from "./page-space.ts";

/** A frozen root, and whether its leaves are rarely read after they are written. */
export interface FlushedTree {
  readonly root: Page;
  readonly isCold: boolean;
}

/**
 * Writes the changed pages of frozen trees, children first, and each large value before the first
 * leaf that refers to it. A page file is `MAGIC`, followed by these pages and values without any
 * framing. Only pointers give them a meaning.
 *
 * A branch has the only checksums of the children that are written with it. Where that is cheap,
 * the file therefore ends with a copy of it, after its `branchCopyMark` (rule: root-copies).
 */
export class TreeFlush implements PageFlush {
  readonly #space: PageSpace;
  readonly #file: number;
  readonly #crc32: (data: Uint8Array) => number;
  readonly #pieces: Generator<Uint8Array, void>;
  readonly #onCommit: () => void;
  #buffer: Uint8Array;
  /** The bytes in the buffer, and in the file before it. */
  #filled = 0;
  #before = 0;

  readonly #pages: { readonly page: Page; readonly isCold: boolean }[] = [];
  readonly #copied: Page[] = [];
  readonly #values: LargeValue[] = [];
  readonly #added = new FileBytes();
  #isComplete = false;

  constructor(space: PageSpace, file: number, trees: readonly FlushedTree[], onCommit: () => void) {
    const { source, sizes } = space.pager;
    invariant(source !== undefined, "flushing a store that has no files");
    space.beginFlush();
    this.#space = space;
    this.#file = file;
    this.#crc32 = source.crc32;
    this.#onCommit = onCommit;
    const evenBytes = Math.min(
      space.changedBytes / piecesPerFlush,
      sizes.cacheBytes / piecesPerCache,
    );
    const evenPages = Math.floor(evenBytes / sizes.pageBytes);
    const pages = Math.min(pagesPerPiece.max, Math.max(pagesPerPiece.min, evenPages));
    this.#buffer = new Uint8Array(Math.min(sizes.pageBytes * pages, space.changedBytes));
    this.#pieces = this.#writeAll(trees);
  }

  next(): Uint8Array | undefined {
    const piece = this.#pieces.next().value ?? undefined;
    countWork("making a snapshot", (piece?.length ?? 0) / 1024);
    return piece;
  }

  commit(): readonly number[] {
    invariant(this.#isComplete, "a flush was committed before its last page");
    const space = this.#space;
    const { cache, blocks } = space.pager;
    blocks.release(this.#values);
    for (const { page, isCold } of this.#pages) {
      settle(page);
      if (!space.isReplaced(page)) cache.add(page, page.memoryBytes, isCold);
    }
    space.commitFlush(this.#file, this.#before, this.#added);
    cache.makeRoom(0);
    this.#onCommit();
    return [...space.files.keys()];
  }

  abort(): void {
    for (const value of this.#values) value.file = 0;
    for (const { page } of this.#pages) page.file = 0;
    this.#space.abortFlush();
  }

  *#writeAll(trees: readonly FlushedTree[]): Generator<Uint8Array, void> {
    for (const { root, isCold } of trees) {
      if (!root.isStored) yield* this.#write(root, isCold);
    }
    for (const page of this.#copied) {
      for (const bytes of [branchCopyMark(page), page.bytes.subarray(0, page.end)]) {
        if (!this.#fits(bytes.length)) yield this.#takePiece();
        this.#put(bytes, bytes.length);
      }
    }
    if (this.#filled > 0) yield this.#takePiece();
    this.#isComplete = true;
  }

  *#write(page: Page, isCold: boolean): Generator<Uint8Array, void> {
    let oldestFile = this.#file;
    const start = this.#before + this.#filled;
    for (let i = 0; i < page.children.length; i++) {
      const child = page.children[i];
      if (child !== undefined && !child.isStored) yield* this.#write(child, isCold);
      child?.putPointer(page.bytes, page.pointerAt(i));
      oldestFile = Math.min(oldestFile, page.oldestFileOf(i));
    }
    const offsets = page.largeValueOffsets();
    for (const at of offsets) {
      const value = page.largeValue(at);
      if (value.file === 0) {
        if (!this.#fits(value.length)) yield this.#takePiece();
        this.#seal(value, this.#put(value.bytes!, value.length));
        this.#values.push(value);
      }
      oldestFile = Math.min(oldestFile, value.file);
    }
    if (!this.#fits(page.end)) yield this.#takePiece();
    const from = this.#put(page.bytes, page.end);
    if (page.unstored !== undefined) putAddresses(page, offsets, this.#buffer, from);
    this.#seal(page, from);
    const isWorthCopy = page.offset - start >= bytesPerCopiedByte * (page.end + ADDRESS_BYTES);
    if (page.level > 0 && isWorthCopy) this.#copied.push(page);
    page.oldestFile = oldestFile;
    page.hasLargeValues = offsets.length > 0;
    this.#added.addPage(page);
    this.#pages.push({ page, isCold: isCold && page.level === 0 });
  }

  #fits(bytes: number): boolean {
    return this.#filled === 0 || this.#filled + bytes <= this.#buffer.length;
  }

  /** Appends bytes to the buffer, and returns where they begin. */
  #put(bytes: Uint8Array, length: number): number {
    if (this.#filled === 0) {
      const needed = MAGIC.length + length;
      if (needed > this.#buffer.length) this.#buffer = new Uint8Array(needed);
      if (this.#before === 0) this.#filled = copyBytes(MAGIC, 0, MAGIC.length, this.#buffer, 0);
    }
    const from = this.#filled;
    this.#filled = copyBytes(bytes, 0, length, this.#buffer, from);
    return from;
  }

  /** Gives `target` the address of the bytes from `from` to the end of the buffer's content. */
  #seal(target: Address, from: number): void {
    target.file = this.#file;
    target.offset = this.#before + from;
    target.length = this.#filled - from;
    target.crc = this.#crc32(this.#buffer.subarray(from, this.#filled)) | 0;
  }

  #takePiece(): Uint8Array {
    const piece = this.#buffer.subarray(0, this.#filled);
    this.#before += this.#filled;
    this.#filled = 0;
    return piece;
  }
}

/** Returns the bytes before the copy of a branch: its address, in file 0 to differ from a pointer. */
export function branchCopyMark({ offset, length, crc }: Address): Uint8Array {
  const mark = new Uint8Array(ADDRESS_BYTES);
  putAddress(mark, 0, { file: 0, offset, length, crc });
  return mark;
}

/** A branch is copied if this many times its size was written below it. Copies count as garbage. */
const bytesPerCopiedByte = 24;

/** Writes the addresses that a leaf's unstored values have got into a copy of it, or into itself. */
function putAddresses(page: Page, offsets: readonly number[], bytes: Uint8Array, from: number) {
  for (const at of offsets) {
    if (getUint32(page.bytes, at) === 0) putAddress(bytes, from + at, page.largeValue(at));
  }
}

/** Turns a written page into a stored one. */
function settle(page: Page): void {
  if (page.unstored !== undefined) putAddresses(page, page.largeValueOffsets(), page.bytes, 0);
  page.unstored = undefined;
  page.isStored = true;
  for (const [at, child] of page.children.entries()) {
    if (child?.frame === undefined) page.children[at] = undefined;
    else child.parent = page;
  }
}

/** "DEPAGES2" in ASCII. */
const MAGIC = Uint8Array.of(0x44, 0x45, 0x50, 0x41, 0x47, 0x45, 0x53, 0x32);

/** A piece of 512 KiB takes under a millisecond to encode. */
const pagesPerPiece = { min: 128, max: 512 };
/** Writes continue between pieces and lengthen the replay, so a larger flush has larger pieces. */
const piecesPerFlush = 16;
/** A small cache keeps small pieces, because each file thread holds a copy of one. */
const piecesPerCache = 64;
