import { Prng } from "../prng.ts";

/**
 * A 128-bit Zobrist hash of a changing set, updated with one XOR per change. Two sets collide with
 * a negligible probability of 2^-128.
 */
export class SetHash {
  readonly #words: Int32Array;
  readonly #sum = new Int32Array(4);

  /** The set can hold the integers from 0 to `size - 1`. */
  constructor(size: number) {
    const random = new Prng(size);
    this.#words = Int32Array.from({ length: size * 4 }, () => random.uint32());
  }

  /** Toggles the element's membership. */
  flip(element: number): void {
    for (let word = 0; word < 4; word += 1) {
      this.#sum[word]! ^= this.#words[element * 4 + word]!;
    }
  }

  get name(): string {
    const [a, b, c, d] = this.#sum;
    return `${a},${b},${c},${d}`;
  }
}
