import type { KvView } from "../../store/kv/kv-view.ts";
import type { KvRecord } from "../../store/kv/records/record.ts";

/** Keys to visit between two yields, about a millisecond of work. */
const partKeys = 1_000;
/** Number of elements sorted in one step. */
const runLength = 4_096;
/** The most keys whose offsets fit in two bytes. */
const BLOCK_KEYS_MAX = 2 ** 16;

/** Adjacent keys, starting at the rank `from`. */
interface Block {
  readonly from: number;
  readonly keys: number;
  /** The keys' offsets from `from` in the order of writes, unless that is their key order. */
  readonly offsets: Uint16Array | undefined;
}

/** The next key of a block during a merge. */
interface Head {
  readonly block: Block;
  index: number;
  entry: readonly [string, KvRecord];
}

/**
 * A view's keys sorted by mod revision and then by key, which is the order in which etcd stores
 * them. Each block of adjacent keys is sorted once, which keeps at most two bytes per key. Every
 * iteration merges the blocks, reading the revisions from the view again.
 */
export class OrderOfWrites {
  readonly #view: KvView;
  readonly #blocks: readonly Block[];

  private constructor(view: KvView, blocks: readonly Block[]) {
    this.#view = view;
    this.#blocks = blocks;
  }

  /** Sorts the blocks incrementally. */
  static *plan(
    view: KvView,
    blockKeys = BLOCK_KEYS_MAX,
  ): Generator<undefined, OrderOfWrites, undefined> {
    const blocks: Block[] = [];
    const buffer = new Float64Array(Math.min(blockKeys, view.keys));
    let last: string | undefined;
    for (let from = 0; from < view.keys; from += blockKeys) {
      const keys = Math.min(blockKeys, view.keys - from);
      const revisions = buffer.subarray(0, keys);
      last = yield* readRevisions(view, last, revisions);
      const isSorted = revisions.every(
        (revision, at) => at === 0 || revisions[at - 1]! <= revision,
      );
      const offsets = isSorted ? undefined : new Uint16Array(yield* sortedIndexes(revisions));
      blocks.push({ from, keys, offsets });
    }
    return new OrderOfWrites(view, blocks);
  }

  /** Yields each key with its record. A large value is not read until the caller uses it. */
  *records(): Generator<readonly [string, KvRecord], void> {
    // A sorted array is a valid binary heap.
    const heap = this.#blocks
      .map((block): Head => ({ block, index: 0, entry: this.#entry(block, 0) }))
      .sort(compareHeads);
    while (heap.length > 0) {
      const head = heap[0]!;
      yield head.entry;
      if (++head.index < head.block.keys) {
        head.entry = this.#entry(head.block, head.index);
        replaceTop(heap, head);
      } else {
        const last = heap.pop()!;
        if (last !== head) replaceTop(heap, last);
      }
    }
  }

  #entry({ from, offsets }: Block, index: number): readonly [string, KvRecord] {
    return this.#view.at(from + (offsets === undefined ? index : offsets[index]!));
  }
}

function compareHeads(a: Head, b: Head): number {
  return a.entry[1].modRevision - b.entry[1].modRevision || a.block.from - b.block.from;
}

/** Replaces the smallest head of a binary heap, and restores the heap's order. */
function replaceTop(heap: Head[], head: Head): void {
  let at = 0;
  for (let child = 1; child < heap.length; child = 2 * at + 1) {
    if (child + 1 < heap.length && compareHeads(heap[child + 1]!, heap[child]!) < 0) child += 1;
    if (compareHeads(head, heap[child]!) < 0) break;
    heap[at] = heap[child]!;
    at = child;
  }
  heap[at] = head;
}

/** Fills `revisions` with the mod revisions of the keys after `after`, and returns the last key. */
function* readRevisions(
  view: KvView,
  after: string | undefined,
  revisions: Float64Array,
): Generator<undefined, string | undefined, undefined> {
  let last = after;
  let count = 0;
  while (count < revisions.length) {
    const end = Math.min(count + partKeys, revisions.length);
    view.walk((key, { modRevision }) => {
      revisions[count++] = modRevision;
      last = key;
      return count < end;
    }, last);
    yield;
  }
  return last;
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
