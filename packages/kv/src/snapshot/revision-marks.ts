/** Two mebibytes. In a longer span, revisions that are this far apart share a bit. */
const bitsMax = 2 ** 24;

/** Remembers revisions in a bit each. It never misses one that was marked, but may take others for marked. */
export class RevisionMarks {
  readonly #bits: Uint8Array;

  /** Those within `span` of each other are told apart. */
  constructor(span: number) {
    this.#bits = new Uint8Array(Math.ceil(Math.min(Math.max(1, span), bitsMax) / 8));
  }

  mark(revision: number): void {
    this.#bits[this.#byteOf(revision)]! |= 1 << (revision % 8);
  }

  mayHave(revision: number): boolean {
    return (this.#bits[this.#byteOf(revision)]! & (1 << (revision % 8))) !== 0;
  }

  #byteOf(revision: number): number {
    return Math.floor(revision / 8) % this.#bits.length;
  }
}
