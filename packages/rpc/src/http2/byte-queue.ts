/** Shorter parts are copied. A view would keep its whole socket read alive, which can be 64 KiB for one byte. */
const viewBytesMin = 8 * 1024;
const copyBlockBytesMax = 2 * viewBytesMin;

/**
 * Buffers the parts of a body. Its memory stays proportional to its length, however small the parts are.
 * @internal
 */
export class ByteQueue {
  #pieces: Buffer[] = [];
  /** Bytes already taken from the first piece. */
  #offset = 0;
  #length = 0;
  /** Small parts are appended here; the last piece is a view of it. */
  #block: Buffer | undefined;

  get length(): number {
    return this.#length;
  }

  /** `part` must not change afterwards. */
  push(part: Buffer): void {
    if (part.length === 0) return;
    this.#length += part.length;
    if (part.length < viewBytesMin) return this.#copy(part);
    this.#pieces.push(part);
    this.#block = undefined;
  }

  /** Puts `part` ahead of all other bytes. */
  unshift(part: Buffer): void {
    const rest = this.take(Buffer.allocUnsafe(this.#length));
    this.push(part);
    this.push(rest);
  }

  /** Fills `target` with the oldest bytes, and returns it. The queue must hold that many. */
  take(target: Buffer): Buffer {
    let filled = 0;
    let used = 0;
    while (filled < target.length) {
      const piece = this.#pieces[used]!;
      const copied = piece.copy(target, filled, this.#offset);
      filled += copied;
      this.#offset += copied;
      if (this.#offset < piece.length) break;
      used += 1;
      this.#offset = 0;
    }
    this.#length -= filled;
    if (this.#length === 0) this.clear();
    else if (used > 0) this.#pieces.splice(0, used);
    return target;
  }

  clear(): void {
    this.#pieces.length = 0;
    this.#offset = 0;
    this.#length = 0;
    this.#block = undefined;
  }

  #copy(part: Buffer): void {
    const last = this.#pieces.length - 1;
    const filled = this.#pieces[last]?.length ?? 0;
    if (this.#block !== undefined && filled + part.length <= this.#block.length) {
      part.copy(this.#block, filled);
      this.#pieces[last] = this.#block.subarray(0, filled + part.length);
      return;
    }
    // The block grows with the queue, so that neither wasted space nor the number of pieces gets large.
    this.#block = Buffer.allocUnsafe(Math.min(this.#length, copyBlockBytesMax));
    part.copy(this.#block);
    this.#pieces.push(this.#block.subarray(0, part.length));
  }
}
