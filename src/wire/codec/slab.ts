/**
 * Allocates small slices from larger chunks. This is much cheaper than creating a separate typed
 * array, and a small long-lived value retains at most one chunk rather than the whole receive
 * buffer it came from.
 *
 * Slices are never reused. A chunk is freed once all of its slices have been garbage collected.
 */
export class Slab {
  private readonly chunkBytes: number;
  /** Starts out full, so that an unused slab costs no chunk. */
  private chunk = noChunk;
  private position = 1;

  /** Allocations of at least a quarter of `chunkBytes` get their own array. */
  constructor(chunkBytes: number = defaultChunkBytes) {
    this.chunkBytes = chunkBytes;
  }

  /** Returns `count` zeroed bytes, which the caller owns. */
  take(count: number): Uint8Array {
    const from = this.position;
    const to = from + count;
    // A chunk has length 0 if the owner of a slice transferred it to another thread.
    if (to > this.chunk.byteLength) return this.takeFromNewBuffer(count);
    if (count * 4 >= this.chunkBytes) return new Uint8Array(count);
    this.position = to;
    // About 25% faster than `subarray`.
    return new Uint8Array(this.chunk, from, count);
  }

  /** Returns a copy of `bytes` that does not retain their underlying buffer. */
  copy(bytes: Uint8Array): Uint8Array {
    const copy = this.take(bytes.length);
    copy.set(bytes);
    return copy;
  }

  private takeFromNewBuffer(count: number): Uint8Array {
    if (count * 4 >= this.chunkBytes) return new Uint8Array(count);
    this.chunk = new ArrayBuffer(this.chunkBytes);
    this.position = count;
    return new Uint8Array(this.chunk, 0, count);
  }
}

const defaultChunkBytes = 8192;
const noChunk = new ArrayBuffer(0);
