import { numberKey } from "../pages/bytes.ts";
import { aboveEveryByte, type KeyRange, lowerBound, lowestByte } from "../prefix-range.ts";

/** Key ranges, added in ascending order. Once full, it widens its last range to cover new ones. */
export class RangeSet {
  readonly #froms: string[] = [];
  readonly #tos: string[] = [];

  get isEmpty(): boolean {
    return this.#froms.length === 0;
  }

  /** Without `to`, the range has no upper bound. */
  add(from: string, to: string = aboveEveryByte): void {
    const last = this.#tos.length - 1;
    if (last < 0 || (from > this.#tos[last]! && last + 1 < rangesMax)) {
      this.#froms.push(from);
      this.#tos.push(to);
    } else if (to > this.#tos[last]!) this.#tos[last] = to;
  }

  overlaps({ from, to }: KeyRange): boolean {
    const at = lowerBound(this.#tos, from + lowestByte);
    return at < this.#froms.length && this.#froms[at]! < to;
  }

  /** Whether the set has the key of the lease with this ID. */
  hasLease(id: number): boolean {
    const from = numberKey(id);
    return !this.isEmpty && this.overlaps({ from, to: from + lowestByte });
  }
}

const rangesMax = 100_000;
