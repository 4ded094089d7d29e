import { EngineError } from "@d-engine/core";
import {
  BUCKET_FLAG,
  BUCKET_HEAD_BYTES,
  ELEMENT_BYTES,
  META,
  metaChecksum,
  PAGE_HEAD_BYTES,
  PAGE_KIND,
} from "./format.js";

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
  readonly isBucket: boolean;
}

/** Page sizes that bbolt uses on different systems. */
const pageSizes = [4_096, 8_192, 16_384, 32_768, 65_536];

/**
 * Reads a bbolt file in key order, validating its structure along the way.
 *
 * @throws EngineError `DATA_CORRUPTION` if the file is not valid bbolt
 */
export class BoltReader {
  readonly #file: FileBytes;
  readonly #pageBytes: number;
  readonly #root: number;

  constructor(file: FileBytes) {
    this.#file = file;
    const metas = [0, ...pageSizes].flatMap((at) => metaAt(file, at) ?? []);
    const newest = metas.sort((a, b) => (a.transaction < b.transaction ? 1 : -1))[0];
    if (newest === undefined) throw corrupt("has no valid meta page");
    this.#pageBytes = newest.pageBytes;
    this.#root = newest.root;
  }

  /** Yields a bucket's entries, or nothing if the bucket does not exist. */
  *entries(bucket: string): Generator<BoltEntry> {
    for (const { key, value, isBucket } of this.#tree(this.#root)) {
      if (!isBucket || key.toString("latin1") !== bucket) continue;
      if (value.length < BUCKET_HEAD_BYTES) throw corrupt("has a bucket without a root");
      const root = numberAt(value, 0);
      // A small bucket is stored inline in its value.
      if (root === 0) yield* leafEntries(value.subarray(BUCKET_HEAD_BYTES));
      else yield* this.#tree(root);
      return;
    }
  }

  *#tree(id: number, seen = { pages: 0 }): Generator<BoltEntry> {
    seen.pages += 1;
    if (seen.pages * this.#pageBytes > this.#file.size) {
      throw corrupt("has a cycle in its pages");
    }
    const page = this.#page(id);
    if (page.readUInt16LE(8) === PAGE_KIND.leaf) return yield* leafEntries(page);
    if (page.readUInt16LE(8) !== PAGE_KIND.branch)
      throw corrupt(`has a page (${id}) that is neither a leaf nor a branch`);
    const count = page.readUInt16LE(10);
    for (let index = 0; index < count; index++) {
      const element = elementAt(page, index);
      yield* this.#tree(numberAt(element, 8), seen);
    }
  }

  #page(id: number): Buffer {
    const at = id * this.#pageBytes;
    const head = this.#file.read(at, this.#pageBytes);
    if (head.length < PAGE_HEAD_BYTES || numberAt(head, 0) !== id) {
      throw corrupt(`is missing page ${id}: it was truncated or modified`);
    }
    const more = head.readUInt32LE(12);
    return more === 0 ? head : this.#file.read(at, (more + 1) * this.#pageBytes);
  }
}

interface Meta {
  readonly transaction: bigint;
  readonly pageBytes: number;
  readonly root: number;
}

function metaAt(file: FileBytes, at: number): Meta | undefined {
  const meta = file.read(at + PAGE_HEAD_BYTES, META.bytes);
  if (meta.length < META.bytes || meta.readUInt32LE(0) !== META.magic) return undefined;
  if (meta.readUInt32LE(4) !== META.version) return undefined;
  if (meta.readBigUInt64LE(META.checksumAt) !== metaChecksum(meta)) return undefined;
  return {
    transaction: meta.readBigUInt64LE(META.transactionAt),
    pageBytes: meta.readUInt32LE(META.pageSizeAt),
    root: numberAt(meta, META.rootAt),
  };
}

function* leafEntries(page: Buffer): Generator<BoltEntry> {
  const count = page.length < PAGE_HEAD_BYTES ? 0 : page.readUInt16LE(10);
  for (let index = 0; index < count; index++) {
    const element = elementAt(page, index);
    const keyAt = element.readUInt32LE(4);
    const valueAt = keyAt + element.readUInt32LE(8);
    const end = valueAt + element.readUInt32LE(12);
    if (end > element.length) throw corrupt("has an entry that extends past its page");
    yield {
      key: element.subarray(keyAt, valueAt),
      value: element.subarray(valueAt, end),
      isBucket: (element.readUInt32LE(0) & BUCKET_FLAG) !== 0,
    };
  }
}

/** Returns the page from this element onward, because its offsets are relative to itself. */
function elementAt(page: Buffer, index: number): Buffer {
  const element = page.subarray(PAGE_HEAD_BYTES + ELEMENT_BYTES * index);
  if (element.length < ELEMENT_BYTES) throw corrupt("has a page with more entries than fit");
  return element;
}

function numberAt(bytes: Buffer, at: number): number {
  const number = Number(bytes.readBigUInt64LE(at));
  if (!Number.isSafeInteger(number)) throw corrupt("refers to an impossible page number");
  return number;
}

export function corrupt(what: string): EngineError {
  return new EngineError("DATA_CORRUPTION", `the etcd database file ${what}`);
}
