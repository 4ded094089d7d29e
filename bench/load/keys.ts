/** One durable put. */
export type Put = (key: Uint8Array, value: Uint8Array) => Promise<unknown>;

export const keyBytes = 8;

/** The step between visited keys. A prime, so that every key is visited. */
export const stride = 7919;

/** Returns `n` as an eight-byte big-endian key. */
export function nthKey(n: number): Uint8Array {
  const key = new Uint8Array(keyBytes);
  new DataView(key.buffer).setUint32(4, n);
  return key;
}

/** Keys indexed from 0 to `length - 1`. */
export interface KeySource {
  readonly length: number;
  at(n: number): Uint8Array | undefined;
}

/**
 * Generates keys on demand in one reused buffer. A million arrays would cost the garbage collector
 * more than the store under test does.
 */
export class ScratchKeys implements KeySource {
  readonly length: number;
  readonly #key = new Uint8Array(keyBytes);
  readonly #view = new DataView(this.#key.buffer);

  constructor(count: number) {
    this.length = count;
  }

  at(n: number): Uint8Array {
    this.#view.setUint32(4, n);
    return this.#key;
  }
}

/** Generates keys up front, so that generating them is not measured. */
export function prepareKeys(count: number): readonly Uint8Array[] {
  return Array.from({ length: count }, (_, n) => nthKey(n));
}

const fillBatchSize = 1000;

/** Puts every key once, so that maps and trees reach full size before measuring. */
export async function fillKeys(put: Put, keys: KeySource, valueBytes: number): Promise<void> {
  const value = new Uint8Array(valueBytes).fill(0x76);
  for (let from = 0; from < keys.length; from += fillBatchSize) {
    const length = Math.min(fillBatchSize, keys.length - from);
    await Promise.all(Array.from({ length }, (_, n) => put(keys.at(from + n)!, value)));
  }
}
