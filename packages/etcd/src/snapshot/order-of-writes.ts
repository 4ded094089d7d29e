import type { KvView } from "@d-engine/kv";

/** Keys to visit between two yields, about a millisecond of work. */
const partKeys = 1_000;
/** Number of elements sorted in one step. */
const runLength = 4_096;

/** Keys, each with the revision that wrote it. */
export interface WrittenKeys {
  /** Keys in the store's form: one byte per character. */
  readonly keys: readonly string[];
  readonly revisions: Float64Array;
  /** Indexes into `keys`, sorted by revision and then by key. */
  readonly order: Uint32Array;
}

/**
 * Sorts a snapshot view's keys by mod revision, which is the order in which etcd stores them. Runs
 * incrementally and uses about 24 bytes per key.
 */
export function* orderOfWrites(view: KvView): Generator<undefined, WrittenKeys, undefined> {
  const keys: string[] = [];
  const revisions = new Float64Array(view.keys);
  while (keys.length < view.keys) {
    const end = keys.length + partKeys;
    view.walk((key, { modRevision }) => {
      revisions[keys.length] = modRevision;
      keys.push(key);
      return keys.length < end;
    }, keys.at(-1));
    yield;
  }
  const order = yield* sortedIndexes(revisions);
  return { keys, revisions, order };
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
