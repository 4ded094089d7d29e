import { type KeyRange, lowerBound } from "../prefix-range.js";
import { ascending, descending } from "../records/merged-records.js";

/**
 * Lazily yields the keys of `range` that occur in any of the lists, in order and once each. Every
 * list must be sorted and free of duplicates.
 *
 * Each history chunk sorts its own deleted keys, so a page of the past costs one search per later
 * chunk. A single tree of all deleted keys would slow down every lock release.
 */
export function keysInOrder(
  lists: readonly (readonly string[])[],
  range: KeyRange,
  isDescending: boolean,
): Iterable<string> {
  const slices = lists.flatMap((keys) => {
    const [from, to] = [lowerBound(keys, range.from), lowerBound(keys, range.to)];
    return from < to ? [sliceOf(keys, from, to, isDescending)] : [];
  });
  return slices.length === 0 ? [] : union(slices, isDescending ? descending : ascending);
}

type Keys = Generator<string, void>;

function* sliceOf(keys: readonly string[], from: number, to: number, isDescending: boolean): Keys {
  for (let at = from; at < to; at++) yield keys[isDescending ? from + to - 1 - at : at]!;
}

/** Merges pairwise, so that a key costs one comparison per doubling of the number of sources. */
function union(sources: readonly Keys[], isBefore: typeof ascending): Keys {
  if (sources.length === 1) return sources[0]!;
  const half = sources.length >>> 1;
  const left = union(sources.slice(0, half), isBefore);
  return merge(left, union(sources.slice(half), isBefore), isBefore);
}

function* merge(left: Keys, right: Keys, isBefore: typeof ascending): Keys {
  let a = left.next().value;
  let b = right.next().value;
  while (a !== undefined || b !== undefined) {
    const key = a === undefined || (b !== undefined && isBefore(b, a)) ? b! : a;
    yield key;
    if (a === key) a = left.next().value;
    if (b === key) b = right.next().value;
  }
}
