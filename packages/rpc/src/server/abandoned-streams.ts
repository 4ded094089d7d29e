const idsMax = 256;

/**
 * Streams that we closed while the client could still be sending. Their late frames must be
 * ignored, while a frame on any other closed stream is a protocol error (RFC 9113, section 5.1).
 */
export class AbandonedStreams {
  readonly #ids = new Set<number>();
  /** Streams up to this id are no longer tracked, and are assumed to be abandoned. */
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
