import { createHash } from "node:crypto";

/** An incremental SHA-256. */
export class Sha256 {
  readonly #hash = createHash("sha256");

  update(bytes: Uint8Array): void {
    this.#hash.update(bytes);
  }

  /** Returns the 32-byte hash of the input so far. `update` may still be called afterward. */
  digest(): Uint8Array {
    return new Uint8Array(this.#hash.copy().digest());
  }
}
