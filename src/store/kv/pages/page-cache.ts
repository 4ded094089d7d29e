import { invariant } from "../../../base/invariant.ts";

/** A page or value that can be read again from its file. */
export abstract class Cached {
  /** The memory that it takes, or 0 if it is not in the cache. */
  weight = 0;
  isUsed = false;
  isCold = false;
  older: Cached | undefined = undefined;
  newer: Cached | undefined = undefined;

  /** Gives up the memory. */
  abstract drop(frames: Frames): void;
}

/**
 * Limits the memory of stored pages and values. An entry that has been used since its last turn
 * gets another one. Cold entries, which scans load, leave first, so a scan cannot flush the cache.
 */
export class PageCache {
  readonly frames: Frames;
  /** The states that use the cache, each with the memory of its changed pages. */
  readonly users = new Set<{ readonly changedBytes: number }>();
  readonly #bytesMax: number;
  readonly #warm = new Queue();
  readonly #cold = new Queue();

  constructor(bytesMax: number, frames: Frames) {
    this.#bytesMax = bytesMax;
    this.frames = frames;
  }

  get bytes(): number {
    return this.#warm.bytes + this.#cold.bytes;
  }

  /** Adds an entry. Only later calls of `makeRoom` can evict it. */
  add(entry: Cached, weight: number, isCold: boolean): void {
    invariant(entry.weight === 0, "a page was cached twice");
    entry.weight = weight;
    entry.isCold = isCold;
    entry.isUsed = false;
    (isCold ? this.#cold : this.#warm).push(entry);
  }

  /** Forgets an entry, which keeps its memory. */
  remove(entry: Cached): void {
    (entry.isCold ? this.#cold : this.#warm).remove(entry);
    entry.weight = 0;
  }

  /** Evicts entries until `bytes` more fit, or none is left. */
  makeRoom(bytes: number): void {
    // Changed pages serve reads too, so they take over up to half of the cache.
    let changedBytes = 0;
    for (const user of this.users) changedBytes += user.changedBytes;
    const lent = Math.min(changedBytes, this.#bytesMax) / 2;
    while (this.bytes + bytes + lent > this.#bytesMax) {
      const takesCold = this.#cold.bytes * coldPart > this.#bytesMax || this.#warm.bytes === 0;
      const entry = (takesCold ? this.#cold : this.#warm).oldest;
      if (entry === undefined) return;
      const { weight, isUsed } = entry;
      this.remove(entry);
      if (isUsed) {
        this.add(entry, weight, false);
      } else {
        entry.drop(this.frames);
      }
    }
  }
}

/** Cold entries may keep one part in this many of a full cache. */
const coldPart = 16;

class Queue {
  bytes = 0;
  oldest: Cached | undefined;
  #newest: Cached | undefined;

  push(entry: Cached): void {
    entry.older = this.#newest;
    if (this.#newest === undefined) this.oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
    this.bytes += entry.weight;
  }

  remove(entry: Cached): void {
    const { older, newer } = entry;
    if (older === undefined) this.oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    entry.older = undefined;
    entry.newer = undefined;
    this.bytes -= entry.weight;
  }
}

/**
 * The memory of one page: its bytes, and the offset of each cell. Both lie outside the heap, which V8
 * lets grow to four times the size of its live objects.
 */
export interface Frame {
  readonly bytes: Uint8Array;
  offsets: Int32Array;
}

export const NO_OFFSETS = new Int32Array(0);

/**
 * Reuses the memory of pages. Left to the garbage collector, it would take several times the size
 * of the cache. No view of a frame may therefore outlive a call into the tree.
 */
export class Frames {
  readonly pageBytes: number;
  /** The number of free frames to keep. */
  freeMax = fewFrames;
  readonly #single: Frame[] = [];
  /** Frames of twice the size, which hold a page until it is split. */
  readonly #double: Frame[] = [];

  constructor(pageBytes: number) {
    this.pageBytes = pageBytes;
  }

  /** Returns a frame of at least `bytes`, with any content. */
  take(bytes: number): Frame {
    const { pageBytes } = this;
    if (bytes <= pageBytes) return this.#single.pop() ?? newFrame(pageBytes);
    if (bytes <= 2 * pageBytes) return this.#double.pop() ?? newFrame(2 * pageBytes);
    return newFrame(bytes);
  }

  give(frame: Frame): void {
    const { length } = frame.bytes;
    if (length === this.pageBytes) {
      if (this.#single.length < this.freeMax) this.#single.push(frame);
    } else if (length === 2 * this.pageBytes && this.#double.length < fewFrames) {
      this.#double.push(frame);
    }
  }

  /** Leaves most free frames to the garbage collector. */
  shrink(): void {
    this.#single.length = Math.min(this.#single.length, fewFrames);
  }
}

const fewFrames = 16;
/** A new frame has offsets for this many cells. A page with more replaces them. */
const cellsMax = 128;

function newFrame(bytes: number): Frame {
  const cells = Math.min(cellsMax, bytes >>> 5);
  const buffer = new ArrayBuffer(4 * cells + bytes);
  return { bytes: new Uint8Array(buffer, 4 * cells), offsets: new Int32Array(buffer, 0, cells) };
}
