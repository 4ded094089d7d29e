/**
 * Hands out small pieces of larger arrays. Two uses: an allocation costs a fraction of a typed
 * array of its own, and a small value that is kept for long holds on to one chunk at most, not to
 * the megabyte of received bytes that it was cut from.
 *
 * Pieces are never reused or returned: a chunk is freed when the last piece of it is garbage.
 */
export class Slab {
  private readonly chunkBytes: number;
  private chunk: ArrayBuffer;
  private position = 0;

  /** A quarter of `chunkBytes` and more gets an array of its own. */
  constructor(chunkBytes: number = defaultChunkBytes) {
    this.chunkBytes = chunkBytes;
    this.chunk = new ArrayBuffer(chunkBytes);
  }

  /** `count` zero bytes, the caller's for ever. */
  take(count: number): Uint8Array {
    const from = this.position;
    const to = from + count;
    // A chunk that the owner of a piece has transferred to another thread has no length.
    if (to > this.chunk.byteLength) return this.takeElsewhere(count);
    if (count * 4 >= this.chunkBytes) return new Uint8Array(count);
    this.position = to;
    // A quarter faster than `subarray`.
    return new Uint8Array(this.chunk, from, count);
  }

  /** A copy of `bytes`, independent of the array they lie in. */
  copy(bytes: Uint8Array): Uint8Array {
    const copy = this.take(bytes.length);
    copy.set(bytes);
    return copy;
  }

  private takeElsewhere(count: number): Uint8Array {
    if (count * 4 >= this.chunkBytes) return new Uint8Array(count);
    this.chunk = new ArrayBuffer(this.chunkBytes);
    this.position = count;
    return new Uint8Array(this.chunk, 0, count);
  }
}

const defaultChunkBytes = 8192;
