/** Maps keys to numbers. Sharded, because rehashing one `Map` of a million keys blocks for 100 ms. */
export class KeyMap {
  readonly #parts = Array.from({ length: partCount }, () => new Map<string, number>());
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: string): number | undefined {
    return this.#parts[partOf(key)]!.get(key);
  }

  /** Adds a key that does not exist yet. */
  add(key: string, value: number): void {
    this.#parts[partOf(key)]!.set(key, value);
    this.#size++;
  }

  /** Removes an existing key. */
  delete(key: string): void {
    this.#parts[partOf(key)]!.delete(key);
    this.#size--;
  }
}

/** Number of shards. Must be a power of two. */
const partCount = 64;

/**
 * Similar keys differ near the end or in the middle (`user/17/name`), so hash up to 16 evenly
 * spaced bytes, starting from the last.
 */
function partOf(key: string): number {
  const { length } = key;
  const step = 1 + (length >>> 4);
  let mixed = length;
  for (let at = length - 1; at >= 0; at -= step) {
    mixed = Math.imul(mixed, 31) + key.charCodeAt(at);
  }
  return (mixed ^ (mixed >>> 6) ^ (mixed >>> 12)) & (partCount - 1);
}
