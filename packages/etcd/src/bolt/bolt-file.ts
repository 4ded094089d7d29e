import { Writer } from "@d-engine/codec";
import { ELEMENT_BYTES, PAGE_BYTES, PAGE_HEAD_BYTES } from "./format.js";
import {
  type BranchElement,
  branchPage,
  bucketElement,
  FIRST_PAGES,
  firstPages,
  type LeafElement,
  leafPage,
  pagesFor,
} from "./pages.js";

/** A named key space in a bbolt file. */
export interface Bucket {
  readonly name: string;
  /**
   * The bucket's elements in key order. They are iterated twice and must be identical both times.
   * Each element needs to stay valid only until the next one is requested.
   */
  elements(): Iterable<LeafElement>;
}

/** A leaf page's position, element count, and total size of keys and values. */
interface Leaf extends BranchElement {
  readonly count: number;
  readonly dataBytes: number;
}

interface PlannedBucket {
  readonly bucket: Bucket;
  readonly leaves: readonly Leaf[];
  /** The branch pages, which are written after the leaves. */
  readonly branches: readonly Uint8Array[];
}

/**
 * Streams a bbolt file without holding it in memory. The first page refers to the last, so a
 * planning pass first computes the size of every entry. After that, only the page being written is
 * in memory.
 */
export class BoltFile {
  readonly #buckets: readonly PlannedBucket[];
  readonly #root: Uint8Array;
  readonly #rootPage: number;

  private constructor(
    buckets: readonly PlannedBucket[],
    roots: readonly LeafElement[],
    at: number,
  ) {
    this.#buckets = buckets;
    const dataBytes = roots.reduce((sum, root) => sum + root.keyBytes + root.valueBytes, 0);
    this.#root = leafPage(at, roots.values(), roots.length, dataBytes);
    this.#rootPage = at;
  }

  /** Plans the file layout incrementally. `buckets` must be sorted by name. */
  static *plan(buckets: readonly Bucket[]): Generator<undefined, BoltFile, undefined> {
    const space = new PageSpace();
    const planned: PlannedBucket[] = [];
    const roots: LeafElement[] = [];
    for (const bucket of buckets) {
      const leaves = yield* planLeaves(bucket, space);
      const branches: Uint8Array[] = [];
      let level: readonly BranchElement[] = leaves;
      while (level.length > 1) level = planBranches(level, space, branches);
      planned.push({ bucket, leaves, branches });
      roots.push(bucketElement(bucket.name, level[0]!.page));
    }
    return new BoltFile(planned, roots, space.next);
  }

  get bytes(): number {
    return this.#rootPage * PAGE_BYTES + this.#root.length;
  }

  /** Yields the file in chunks of a few KiB, or more for a large value. */
  *pieces(): Generator<Uint8Array, void, undefined> {
    yield firstPages(this.#rootPage, this.bytes / PAGE_BYTES);
    for (const { bucket, leaves, branches } of this.#buckets) {
      const elements = bucket.elements()[Symbol.iterator]();
      for (const { page, count, dataBytes } of leaves) {
        yield leafPage(page, elements, count, dataBytes);
      }
      yield* branches;
    }
    yield this.#root;
  }
}

/** Allocates the file's pages sequentially. */
class PageSpace {
  next = FIRST_PAGES;

  take(bytes: number): number {
    const page = this.next;
    this.next += pagesFor(bytes);
    return page;
  }
}

/** Number of elements to measure between yields. */
const partElements = 512;

function* planLeaves(bucket: Bucket, space: PageSpace): Generator<undefined, Leaf[], undefined> {
  const leaves: Leaf[] = [];
  let key: Uint8Array = new Uint8Array(0);
  let count = 0;
  let dataBytes = 0;
  const end = (): void => {
    const page = space.take(PAGE_HEAD_BYTES + count * ELEMENT_BYTES + dataBytes);
    leaves.push({ key, page, count, dataBytes });
  };
  let looks = 0;
  for (const element of bucket.elements()) {
    looks += 1;
    if (looks % partElements === 0) yield;
    const bytes = element.keyBytes + element.valueBytes;
    const bytesWith = PAGE_HEAD_BYTES + (count + 1) * ELEMENT_BYTES + dataBytes + bytes;
    if (count > 0 && bytesWith > PAGE_BYTES) {
      end();
      count = 0;
      dataBytes = 0;
    }
    if (count === 0) key = keyOf(element);
    count += 1;
    dataBytes += bytes;
  }
  // Even an empty bucket has a page.
  end();
  return leaves;
}

function keyOf(element: LeafElement): Uint8Array {
  const writer = new Writer(new Uint8Array(element.keyBytes + element.valueBytes));
  element.write(writer);
  return writer.finish().slice(0, element.keyBytes);
}

/**
 * Builds the branch pages above one level of the tree. Each has at least two children, so every
 * level is smaller than the one below.
 */
function planBranches(
  level: readonly BranchElement[],
  space: PageSpace,
  made: Uint8Array[],
): readonly BranchElement[] {
  const above: BranchElement[] = [];
  let group: BranchElement[] = [];
  let bytes = PAGE_HEAD_BYTES;
  const end = (): void => {
    const page = space.take(bytes);
    made.push(branchPage(page, group));
    above.push({ key: group[0]!.key, page });
  };
  for (const element of level) {
    const size = ELEMENT_BYTES + element.key.length;
    if (group.length > 1 && bytes + size > PAGE_BYTES) {
      end();
      group = [];
      bytes = PAGE_HEAD_BYTES;
    }
    group.push(element);
    bytes += size;
  }
  end();
  return above;
}
