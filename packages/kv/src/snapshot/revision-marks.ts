/** 2 MiB of bits. In a longer span, revisions this far apart share a bit. */
const bitsMax = 2 ** 24;

/** A set of revisions with one bit each. It can return false positives but no false negatives. */
export class RevisionMarks {
  readonly #bits: Uint8Array;

  /** Revisions within `span` of each other get separate bits. */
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
