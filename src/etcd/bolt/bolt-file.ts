import { invariant } from "../../base/invariant.ts";
import { BranchLevels, PageSpace } from "./branch-levels.ts";
import { PAGE_BYTES } from "./format.ts";
import { bucketElement, firstPages, LeafBuilder, type LeafElement, LeafMeasure } from "./pages.ts";

/** A named key space in a bbolt file. */
export interface Bucket {
  readonly name: string;
  /**
   * The bucket's elements in key order. They are iterated twice and must be identical both times.
   * Each element needs to stay valid only until the next one is requested. `undefined` lets the
   * caller pause during a long search for the next element.
   */
  elements(): Iterable<LeafElement | undefined>;
}

/**
 * Streams a bbolt file without holding it in memory. The first page refers to the last, so a
 * planning pass first lays out all pages, and keeps only the root page. The writing pass repeats
 * the layout. Both hold one leaf and one branch per level, whatever the size of the file.
 */
export class BoltFile {
  readonly #buckets: readonly Bucket[];
  readonly #root: Uint8Array;
  readonly #rootPage: number;

  private constructor(buckets: readonly Bucket[], root: Uint8Array, rootPage: number) {
    this.#buckets = buckets;
    this.#root = root;
    this.#rootPage = rootPage;
  }

  /** Plans the file layout incrementally. `buckets` must be sorted by name. */
  static *plan(buckets: readonly Bucket[]): Generator<undefined, BoltFile, undefined> {
    const space = new PageSpace();
    const root = new LeafBuilder();
    for (const bucket of buckets) {
      const pages = bucketPages(bucket, space, new LeafMeasure());
      let step = pages.next();
      for (; !step.done; step = pages.next()) yield;
      root.add(bucketElement(bucket.name, step.value));
    }
    return new BoltFile(buckets, root.finish(space.next), space.next);
  }

  get bytes(): number {
    return this.#rootPage * PAGE_BYTES + this.#root.length;
  }

  /** Yields the file in chunks of a few KiB, or more for a large value. A chunk may be empty. */
  *pieces(): Generator<Uint8Array, void, undefined> {
    yield firstPages(this.#rootPage, this.bytes / PAGE_BYTES);
    const space = new PageSpace();
    for (const bucket of this.#buckets) yield* bucketPages(bucket, space, new LeafBuilder());
    invariant(space.next === this.#rootPage, "the buckets have changed since they were planned");
    yield this.#root;
  }
}

const noBytes = new Uint8Array(0);

/**
 * Yields a bucket's pages in file order, each branch after its children, and returns the ID of its
 * root. The pages are of no use if `leaf` only measures.
 */
function* bucketPages(
  bucket: Bucket,
  space: PageSpace,
  leaf: LeafMeasure,
): Generator<Uint8Array, number, undefined> {
  const branches = new BranchLevels(space);
  function* endLeaf(): Generator<Uint8Array, void, undefined> {
    const child = { key: leaf.firstKey(), page: space.take(leaf.bytes) };
    yield leaf.finish(child.page) ?? noBytes;
    yield* branches.add(child);
  }
  for (const element of bucket.elements()) {
    if (element === undefined) {
      yield noBytes;
      continue;
    }
    if (!leaf.fits(element)) yield* endLeaf();
    leaf.add(element);
  }
  // Even an empty bucket has a page.
  yield* endLeaf();
  return yield* branches.finish();
}
