import { type KeyRange, lowestByte } from "../prefix-range.ts";

/** An immutable set of key ranges, merged so that each check looks at only one range. */
export class KeyRanges {
  readonly #ranges: readonly KeyRange[];

  constructor(ranges: Iterable<KeyRange>) {
    this.#ranges = joined(ranges);
  }

  /** Whether every key in `range` is covered. For an empty range, checks its start key. */
  covers({ from: given, to }: KeyRange): boolean {
    // Keys are never empty, so an empty start means the smallest possible key.
    const from = given === "" ? lowestByte : given;
    const candidate = this.#firstEndingAfter(from);
    return candidate !== undefined && candidate.from <= from && to <= candidate.to;
  }

  /** Whether some key is in both sets. @internal */
  overlaps(other: KeyRanges): boolean {
    if (other.#ranges.length > this.#ranges.length) return other.overlaps(this);
    return other.#ranges.some(({ from, to }) => (this.#firstEndingAfter(from)?.from ?? to) < to);
  }

  #firstEndingAfter(key: string): KeyRange | undefined {
    const ranges = this.#ranges;
    let low = 0;
    let high = ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (ranges[middle]!.to <= key) low = middle + 1;
      else high = middle;
    }
    return ranges[low];
  }
}

function joined(ranges: Iterable<KeyRange>): KeyRange[] {
  const sorted = [...ranges].sort((a, b) => (a.from < b.from ? -1 : a.from > b.from ? 1 : 0));
  const result: { from: string; to: string }[] = [];
  for (const { from, to } of sorted) {
    if (to <= from) continue;
    const last = result.at(-1);
    if (last === undefined || from > last.to) result.push({ from, to });
    else if (to > last.to) last.to = to;
  }
  return result;
}
