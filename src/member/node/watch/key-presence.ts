/**
 * A counting Bloom filter with one hash, which rules out most keys that are not in a set. It hashes
 * a key's length and suffix, where similar keys tend to differ. The filter saves a map lookup on
 * every change to the store; with ten thousand keys, each lookup causes several cache misses.
 */
export class KeyPresence {
  readonly #cells = new Uint8Array(cells);

  /** The key must not be in the set yet. */
  add(key: string): void {
    const cell = cellOf(key);
    // A saturated counter stays saturated, because its true count is lost.
    if (this.#cells[cell]! < full) this.#cells[cell]!++;
  }

  /** The key must be in the set. */
  delete(key: string): void {
    const cell = cellOf(key);
    if (this.#cells[cell]! < full) this.#cells[cell]!--;
  }

  /** Returns false if the key is definitely not in the set. */
  mayHave(key: string): boolean {
    return this.#cells[cellOf(key)] !== 0;
  }
}

function cellOf(key: string): number {
  const { length } = key;
  let hash = length;
  for (let i = length > tail ? length - tail : 0; i < length; i++) {
    hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  }
  return (hash ^ (hash >>> 16)) & (cells - 1);
}

/** The number of cells, a power of two. With ten thousand keys, six in seven cells are empty. */
const cells = 65_536;
const full = 255;
const tail = 8;
