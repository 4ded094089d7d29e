import type { PageSource } from "../../../raft/ports/page-store.ts";
import type { Address } from "../pages/address.ts";
import { Cell } from "../pages/cell.ts";
import { Page, POINTER_BYTES } from "../pages/page.ts";
import { NO_OFFSETS } from "../pages/page-cache.ts";
import { aboveEveryByte, type KeyRange, lowestByte } from "../prefix-range.ts";

export const ALL_KEYS: KeyRange = { from: "", to: aboveEveryByte };

/** Page files that may be damaged. `read` returns false for bytes that are missing. */
export interface DamagedSource extends PageSource {
  /** Tries to make a damaged branch readable, and returns whether that worked. */
  restoreBranch(address: Address): boolean;
}

/** The keys that are lost with a page, or the key of a lost large value. */
export interface Hole extends KeyRange {
  readonly file: number;
  readonly offset: number;
  /** The level of the page, or -1 for a value. */
  readonly level: number;
  readonly cells: number;
  /** The revision of a record whose value is lost. */
  readonly modRevision?: number;
}

/** A page that is not loaded, and the keys that its parent assigns to it. */
export interface Fenced extends KeyRange {
  readonly page: Page;
}

/** Reads a stored tree around its damaged pages, without a cache. */
export class StoredTree {
  readonly top: Page;
  readonly #source: DamagedSource;

  constructor(source: DamagedSource, top: Page) {
    this.#source = source;
    this.top = top;
  }

  /** Yields the leaves that overlap `range`, unread, and the branches there that are damaged. */
  leaves(range: KeyRange): Generator<Fenced, void> {
    const pointer = new Uint8Array(POINTER_BYTES);
    this.top.putPointer(pointer, 0);
    return this.#below({ ...ALL_KEYS, page: Page.at(pointer, 0, this.top.level) }, range);
  }

  *#below(fenced: Fenced, range: KeyRange): Generator<Fenced, void> {
    const { page } = fenced;
    if (page.level === 0 || !this.#loadBranch(page)) return yield fenced;
    const cell = new Cell();
    for (let at = 0, from = fenced.from; at < page.count && from < range.to; at++) {
      const to = at + 1 < page.count ? cell.open(page.bytes, page.offsets[at + 1]!).key : fenced.to;
      if (to > range.from) {
        const child = Page.at(page.bytes, page.pointerAt(at), page.level - 1);
        yield* this.#below({ from, to, page: child }, range);
      }
      from = to;
    }
  }

  /** Returns the first or the last readable leaf, loaded. */
  outerLeaf(end: "first" | "last", page = this.top): Page | undefined {
    if (page.level === 0) return this.#load(page) ? page : undefined;
    if (!this.#loadBranch(page)) return undefined;
    for (let tried = 0; tried < page.count; tried++) {
      const at = page.pointerAt(end === "first" ? tried : page.count - 1 - tried);
      const leaf = this.outerLeaf(end, Page.at(page.bytes, at, page.level - 1));
      if (leaf !== undefined) return leaf;
    }
    return undefined;
  }

  #loadBranch(page: Page): boolean {
    return this.#load(page) || (this.#source.restoreBranch(page) && this.#load(page));
  }

  #load(page: Page): boolean {
    const bytes = this.#read(page);
    if (bytes === undefined) return false;
    page.use({ bytes: bytes.slice(), offsets: NO_OFFSETS });
    return page.parse();
  }

  /** Loads a page that `leaves` has yielded. Returns false if it is damaged. */
  loadLeaf(page: Page): boolean {
    return page.level === 0 && this.#load(page);
  }

  isIntact(address: Address): boolean {
    return this.#read(address) !== undefined;
  }

  #read({ file, offset, length, crc }: Address): Uint8Array | undefined {
    const source = this.#source;
    const isLong = length > buffer.length;
    // A wrong length must not allocate gigabytes.
    if (isLong && !source.read(file, offset + length - 1, new Uint8Array(1))) return undefined;
    const bytes = isLong ? new Uint8Array(length) : buffer.subarray(0, length);
    return source.read(file, offset, bytes) && (source.crc32(bytes) | 0) === crc
      ? bytes
      : undefined;
  }

  /** Yields the readable cells in `range`. Each is valid until the next one is requested. */
  *cells(range: KeyRange): Generator<Cell, void> {
    for (const { page } of this.leaves(range)) {
      if (this.loadLeaf(page)) yield* cellsOf(page, range);
    }
  }

  /** Reads all pages and values in `range`, one leaf per step, and reports holes in key order. */
  *check(range: KeyRange, onHole: (hole: Hole) => void): Generator<void, void> {
    for (const fenced of this.leaves(range)) {
      const { page } = fenced;
      if (!this.loadLeaf(page)) {
        const { file, offset, level, size: cells } = page;
        onHole({ ...overlap(fenced, range), file, offset, level, cells });
      } else if (page.hasLargeValues) {
        for (let index = 0; index < page.count; index++) {
          this.#checkValues(page, index, range, onHole);
          yield;
        }
      }
      yield;
    }
  }

  #checkValues(leaf: Page, index: number, range: KeyRange, onHole: (hole: Hole) => void): void {
    const cell = new Cell().open(leaf.bytes, leaf.offsets[index]!);
    const from = cell.key;
    if (from < range.from || from >= range.to) return;
    const values = leaf.largeValueOffsets(index, index + 1).map((at) => leaf.largeValue(at));
    const lost = values.find((value) => !this.isIntact(value));
    if (lost === undefined) return;
    const { file, offset } = lost;
    onHole({
      from,
      to: from + lowestByte,
      file,
      offset,
      level: -1,
      cells: 1,
      modRevision: cell.varint(),
    });
  }
}

/** Yields the cells of a loaded leaf that lie in `range`. */
export function* cellsOf(leaf: Page, { from, to }: KeyRange = ALL_KEYS): Generator<Cell, void> {
  const cell = new Cell();
  for (let at = 0; at < leaf.count; at++) {
    const { key } = cell.open(leaf.bytes, leaf.offsets[at]!);
    if (key >= from && key < to) yield cell;
  }
}

/** Returns the keys that are in both ranges. If there are none, `from` is not below `to`. */
export function overlap(a: KeyRange, b: KeyRange): KeyRange {
  return { from: (a.from > b.from ? a : b).from, to: (a.to < b.to ? a : b).to };
}

const buffer = new Uint8Array(16 * 1024);
