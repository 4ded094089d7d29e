/** Shorter parts are copied, since a view would retain its read buffer (up to 64 KiB). */
const viewBytesMin = 8 * 1024;
const copyBlockBytesMax = 2 * viewBytesMin;

/**
 * Buffers the parts of a body. Memory use stays proportional to the length, even with tiny parts.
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

  /** Prepends `part` to the queue. */
  unshift(part: Buffer): void {
    const rest = this.take(Buffer.allocUnsafe(this.#length));
    this.push(part);
    this.push(rest);
  }

  /** Moves the oldest bytes into `target` and returns it. The queue must hold enough to fill it. */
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
    // The block size grows with the queue, which bounds both wasted space and the number of pieces.
    this.#block = Buffer.allocUnsafe(Math.min(this.#length, copyBlockBytesMax));
    part.copy(this.#block);
    this.#pieces.push(this.#block.subarray(0, part.length));
  }
}
