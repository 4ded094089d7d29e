import { copyUnits } from "../../../wire/codec/key-string.ts";

/**
 * A key that is being searched for, and what the search has learned. Its units are copied to an
 * array, which is several times faster to compare than a string. A range's upper bound may hold a
 * unit above every byte.
 */
export class SearchKey {
  // The inferred type would be `Uint16Array<ArrayBuffer>`, which TypeScript before 5.7 rejects.
  units: Uint16Array = new Uint16Array(256);
  length = 0;
  /** Whether the last search found the key. */
  isExact = false;
  /** How many units the key shares with the nearest known keys below and above it. */
  sharedBelow = 0;
  sharedAbove = 0;

  set(key: string): this {
    const length = Math.min(key.length, unitsMax);
    copyUnits(key, length, this.resize(length), 0);
    return this;
  }

  /** Starts a key of this length, whose units the caller sets. */
  resize(length: number): Uint16Array {
    if (length > this.units.length) this.units = new Uint16Array(length);
    this.length = length;
    this.sharedBelow = 0;
    this.sharedAbove = 0;
    return this.units;
  }

  /** Returns 32 well-mixed bits. */
  hash(): number {
    const { units, length } = this;
    let hash = length;
    for (let i = 0; i < length; i++) hash = Math.imul(hash ^ units[i]!, 0x0100_0193);
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b_3c6d);
    return hash ^ (hash >>> 12);
  }

  /** Writes the key's bytes, and returns the offset after them. */
  writeTo(bytes: Uint8Array, at: number): number {
    const { units, length } = this;
    for (let i = 0; i < length; i++) bytes[at + i] = units[i]!;
    return at + length;
  }
}

/** Longer than any stored key, so a bound that is cut here selects the same keys. */
const unitsMax = 66_000;
