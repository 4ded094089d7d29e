const idsMax = 256;

/**
 * The streams that this end closed while the client could still be sending on them. Their late frames must
 * be ignored; on any other closed stream, a frame is a protocol error (RFC 9113, section 5.1).
 */
export class AbandonedStreams {
  readonly #ids = new Set<number>();
  /** Streams up to this id get the benefit of the doubt. */
  #forgotten = 0;

  add(id: number): void {
    this.#ids.add(id);
    if (this.#ids.size <= idsMax) return;
    this.#forgotten = Math.max(this.#forgotten, ...this.#ids);
    this.#ids.clear();
  }

  has(id: number): boolean {
    return id <= this.#forgotten || this.#ids.has(id);
  }
}
