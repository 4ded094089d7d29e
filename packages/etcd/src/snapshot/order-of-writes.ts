import type { KvView } from "@d-engine/kv";

/** Keys to visit between two yields, about a millisecond of work. */
const partKeys = 1_000;
/** Number of elements sorted in one step. */
const runLength = 4_096;

/**
 * Returns the ranks of a view's keys, sorted by mod revision and then by key, which is the order in
 * which etcd stores them. Runs incrementally, and uses 16 bytes per key while it sorts.
 */
export function* orderOfWrites(view: KvView): Generator<undefined, Uint32Array, undefined> {
  const revisions = new Float64Array(view.keys);
  let rank = 0;
  let last: string | undefined;
  while (rank < view.keys) {
    const end = rank + partKeys;
    view.walk((key, { modRevision }) => {
      revisions[rank++] = modRevision;
      last = key;
      return rank < end;
    }, last);
    yield;
  }
  return yield* sortedIndexes(revisions);
}

/** Bottom-up merge sort: sorts short runs, then merges them. */
function* sortedIndexes(numbers: Float64Array): Generator<undefined, Uint32Array, undefined> {
  let from = new Uint32Array(numbers.length);
  for (let place = 0; place < from.length; place++) from[place] = place;
  for (let at = 0; at < from.length; at += runLength) {
    from.subarray(at, at + runLength).sort((a, b) => numbers[a]! - numbers[b]! || a - b);
    yield;
  }
  let to = new Uint32Array(from.length);
  for (let length = runLength; length < from.length; length *= 2) {
    for (let at = 0; at < from.length; at += 2 * length) {
      const middle = Math.min(at + length, from.length);
      const end = Math.min(at + 2 * length, from.length);
      let left = at;
      let right = middle;
      for (let next = at; next < end; next++) {
        const isLeft =
          right === end || (left < middle && numbers[from[left]!]! <= numbers[from[right]!]!);
        to[next] = from[isLeft ? left++ : right++]!;
        if (next % runLength === 0) yield;
      }
    }
    [from, to] = [to, from];
  }
  return from;
}
