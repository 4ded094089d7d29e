import { EngineError } from "../../base/errors.ts";
import {
  BUCKET_FLAG,
  BUCKET_HEAD_BYTES,
  ELEMENT_BYTES,
  META,
  metaChecksum,
  PAGE_HEAD_BYTES,
  PAGE_KIND,
} from "./format.ts";

/** Random read access to a file. */
export interface FileBytes {
  readonly size: number;
  /** Reads `length` bytes at offset `at`, or fewer at the end of the file. */
  read(at: number, length: number): Buffer;
}

export interface BoltEntry {
  /** Key and value are views into a page, not copies. */
  readonly key: Buffer;
  readonly value: Buffer;
}

/** Page sizes that bbolt uses on different systems. */
const pageSizes = [4_096, 8_192, 16_384, 32_768, 65_536];
/** A branch has at least two children, so no valid tree is deeper. */
const depthMax = 64;
/** Limits a page with its overflow pages. Node.js cannot read more in one call. */
const pageBytesMax = 2 ** 31 - 1;

/** The state of one pass over a bucket. */
interface Walk {
  /** Whether the entries are buckets. That is so in the root bucket, and nowhere else in etcd. */
  readonly holdsBuckets: boolean;
  lastKey: Buffer | undefined;
}

/**
 * Reads a bbolt file in key order. Only its meta pages have checksums, so the reader checks what the
 * format implies: keys ascend, and a page's entries follow each other without gaps. Ascending keys
 * also rule out reading a page twice.
 *
 * @throws EngineError `DATA_CORRUPTION` if the file is not valid bbolt
 */
export class BoltReader {
  readonly #file: FileBytes;
  readonly #meta: Meta;
  /** Each bucket's header, and the page of a bucket that is stored inline. */
  readonly #buckets = new Map<string, Buffer>();

  constructor(file: FileBytes) {
    this.#file = file;
    this.#meta = newestMeta(file);
    const walk = { holdsBuckets: true, lastKey: undefined };
    for (const { key, value } of this.#tree(this.#page(this.#meta.root), walk, 1)) {
      if (value.length < BUCKET_HEAD_BYTES) throw corrupt("has a bucket without a root");
      this.#buckets.set(key.toString("latin1"), value);
    }
  }

  get bucketNames(): readonly string[] {
    return [...this.#buckets.keys()];
  }

  /** Yields a bucket's entries, or nothing if the bucket does not exist. */
  *entries(bucket: string): Generator<BoltEntry> {
    const value = this.#buckets.get(bucket);
    if (value === undefined) return;
    const root = numberAt(value, 0);
    const page = root === 0 ? value.subarray(BUCKET_HEAD_BYTES) : this.#page(root);
    yield* this.#tree(page, { holdsBuckets: false, lastKey: undefined }, 1);
  }

  *#tree(page: Buffer, walk: Walk, depth: number): Generator<BoltEntry> {
    if (depth > depthMax) throw corrupt("has a cycle in its pages");
    if (page.length < PAGE_HEAD_BYTES) throw corrupt("has a bucket without a root");
    const [kind, count] = [page.readUInt16LE(8), page.readUInt16LE(10)];
    if (kind !== PAGE_KIND.leaf && kind !== PAGE_KIND.branch) {
      throw damaged(page, "is neither a leaf nor a branch");
    }
    // Only the root of an empty bucket has no entries, and then nothing follows its header.
    const isEmptyRoot = () =>
      depth === 1 && kind === PAGE_KIND.leaf && !page.subarray(PAGE_HEAD_BYTES).some(Boolean);
    if (count === 0 && !isEmptyRoot()) throw damaged(page, "has lost its entries");
    for (const { element, key, value } of elementsOf(page, kind === PAGE_KIND.leaf)) {
      if (walk.lastKey !== undefined && key.compare(walk.lastKey) <= 0) {
        throw damaged(page, "has keys that are out of order");
      }
      if (kind === PAGE_KIND.branch) {
        yield* this.#tree(this.#page(numberAt(element, 8)), walk, depth + 1);
        if (key.compare(walk.lastKey!) > 0) throw damaged(page, "refers to the wrong page");
      } else if (element.readUInt32LE(0) === (walk.holdsBuckets ? BUCKET_FLAG : 0)) {
        walk.lastKey = key;
        yield { key, value };
      } else throw damaged(page, "has an entry of the wrong kind");
    }
  }

  #page(id: number): Buffer {
    const { pageBytes, pages } = this.#meta;
    if (id >= pages) throw corrupt(`refers to page ${id}, but has only ${pages} pages`);
    const head = this.#file.read(id * pageBytes, pageBytes);
    if (head.length < pageBytes || numberAt(head, 0) !== id) {
      throw corrupt(`is missing page ${id}: it was truncated or modified`);
    }
    const count = head.readUInt32LE(12) + 1;
    if (id + count > pages || count * pageBytes > pageBytesMax) {
      throw damaged(head, "has an impossible length");
    }
    return count === 1 ? head : this.#file.read(id * pageBytes, count * pageBytes);
  }
}

interface Meta {
  readonly transaction: bigint;
  readonly pageBytes: number;
  readonly pages: number;
  readonly root: number;
}

/** Requires both meta pages: if the newer one were damaged, the other would hide the last writes. */
function newestMeta(file: FileBytes): Meta {
  const first = metaAt(file, 0);
  const offsets = first === undefined ? pageSizes : [first.pageBytes];
  const [second] = offsets.flatMap((at) => metaAt(file, at) ?? []);
  if (first === undefined && second === undefined) throw notOfEtcd("it has no valid meta page");
  if (first === undefined || second === undefined) throw corrupt("has a damaged meta page");
  const newest = second.transaction > first.transaction ? second : first;
  const bytes = newest.pages * newest.pageBytes;
  if (bytes <= file.size) return newest;
  throw corrupt(`was truncated: it has ${file.size} of ${bytes} bytes`);
}

function metaAt(file: FileBytes, at: number): Meta | undefined {
  const meta = file.read(at + PAGE_HEAD_BYTES, META.bytes);
  if (meta.length < META.bytes || meta.readUInt32LE(0) !== META.magic) return undefined;
  if (meta.readUInt32LE(4) !== META.version) return undefined;
  if (meta.readBigUInt64LE(META.checksumAt) !== metaChecksum(meta)) return undefined;
  const pageBytes = meta.readUInt32LE(META.pageSizeAt);
  if (!pageSizes.includes(pageBytes)) return undefined;
  return {
    transaction: meta.readBigUInt64LE(META.transactionAt),
    pageBytes,
    pages: numberAt(meta, META.pagesAt),
    root: numberAt(meta, META.rootAt),
  };
}

/** Yields a page's elements with their keys, and in a leaf their values. */
function* elementsOf(page: Buffer, isLeaf: boolean): Generator<BoltEntry & { element: Buffer }> {
  const tableEnd = PAGE_HEAD_BYTES + ELEMENT_BYTES * page.readUInt16LE(10);
  if (tableEnd > page.length) throw damaged(page, "has more entries than fit");
  let keyAt = tableEnd;
  for (let at = PAGE_HEAD_BYTES; at < tableEnd; at += ELEMENT_BYTES) {
    const element = page.subarray(at, at + ELEMENT_BYTES);
    const valueAt = keyAt + element.readUInt32LE(isLeaf ? 8 : 4);
    const end = valueAt + (isLeaf ? element.readUInt32LE(12) : 0);
    if (at + element.readUInt32LE(isLeaf ? 4 : 0) !== keyAt || end > page.length) {
      throw damaged(page, "has an entry with a wrong position or length");
    }
    yield { element, key: page.subarray(keyAt, valueAt), value: page.subarray(valueAt, end) };
    keyAt = end;
  }
}

function numberAt(bytes: Buffer, at: number): number {
  const number = Number(bytes.readBigUInt64LE(at));
  if (!Number.isSafeInteger(number)) throw corrupt("refers to an impossible page number");
  return number;
}

function damaged(page: Buffer, problem: string): EngineError {
  return corrupt(`has a page (${page.readBigUInt64LE(0)}) that ${problem}`);
}

export function corrupt(what: string, cause?: unknown): EngineError {
  const advice = "import a new snapshot (etcdctl snapshot save), or the file of another member";
  return new EngineError("DATA_CORRUPTION", `the etcd database file ${what}; ${advice}`, { cause });
}

export function notOfEtcd(reason: string): EngineError {
  const advice = "pass an uncompressed file from etcdctl snapshot save, or etcd's member/snap/db";
  return new EngineError(
    "DATA_CORRUPTION",
    `the file is not an etcd database: ${reason}; ${advice}`,
  );
}
