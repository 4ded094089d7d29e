import type { Page } from "./page.ts";
import type { SearchKey } from "./search-key.ts";

/**
 * Remembers in which cell a key was last found, so that reading it again needs no search. A hint
 * may be wrong, so the cell's key is compared before it is used.
 *
 * Invariant: `#leaves` holds only loaded leaves that the live tree links to. A page calls `forget`
 * when that ends. Any of them that has the key therefore has its current record.
 */
export class LeafHints {
  /** The index of the cell in the leaf that `find` returned last. */
  index = 0;
  /** Buckets of `ways` entries. Each has 7 bits of the hash, a leaf's slot and a cell's index. */
  #entries = new Int32Array(0);
  readonly #leaves: (Page | undefined)[] = [undefined];
  readonly #freeSlots: number[] = [];
  #added = 0;

  /** Returns the leaf that has the key, if there is a hint for it. */
  find(key: SearchKey, hash: number): Page | undefined {
    const entries = this.#entries;
    if (entries.length === 0) return undefined;
    const first = hash & (entries.length - ways);
    for (let at = first; at < first + ways; at++) {
      const entry = entries[at]!;
      if ((entry ^ hash) >>> tagShift !== 0) continue;
      const leaf = this.#leaves[(entry >>> indexBits) & slotsMax];
      this.index = entry & indexMax;
      if (leaf?.hasKeyAt(this.index, key)) return leaf;
      entries[at] = 0;
    }
    return undefined;
  }

  add(hash: number, leaf: Page, index: number): void {
    if (index > indexMax || (leaf.hints === undefined && !this.#addLeaf(leaf))) return;
    const entries = this.#entries;
    const first = hash & (entries.length - ways);
    let at = first;
    while (at < first + ways && entries[at] !== 0) at++;
    if (at === first + ways) at = first + (this.#added++ & (ways - 1));
    entries[at] = ((hash >>> tagShift) << tagShift) | (leaf.hintSlot << indexBits) | index;
  }

  forget(leaf: Page): void {
    this.#leaves[leaf.hintSlot] = undefined;
    this.#freeSlots.push(leaf.hintSlot);
    leaf.hints = undefined;
  }

  #addLeaf(leaf: Page): boolean {
    const slot = this.#freeSlots.pop() ?? this.#leaves.length;
    if (slot > slotsMax) return false;
    this.#leaves[slot] = leaf;
    leaf.hints = this;
    leaf.hintSlot = slot;
    if (slot * entriesPerLeaf > this.#entries.length) {
      this.#entries = new Int32Array(Math.max(entriesPerLeaf, 2 * this.#entries.length));
    }
    return true;
  }
}

const ways = 4;
/** A leaf has about 30 keys, so the hints take at most an eighth as much memory as the leaves. */
const entriesPerLeaf = 64;
const indexBits = 9;
const indexMax = 2 ** indexBits - 1;
const slotsMax = 2 ** 16 - 1;
const tagShift = 25;
