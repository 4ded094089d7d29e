import { Writer } from "../../wire/codec/writer.ts";
import {
  BUCKET_FLAG,
  BUCKET_HEAD_BYTES,
  ELEMENT_BYTES,
  META,
  metaChecksum,
  PAGE_BYTES,
  PAGE_HEAD_BYTES,
  PAGE_KIND,
} from "./format.ts";

/** A key-value pair in a leaf page. */
export interface LeafElement {
  readonly keyBytes: number;
  readonly valueBytes: number;
  /** Writes the key followed by the value. */
  write(writer: Writer): void;
  readonly isBucket?: boolean;
}

/** A child page and its first key. */
export interface BranchElement {
  readonly key: Uint8Array;
  readonly page: number;
}

export function pagesFor(bytes: number): number {
  return Math.ceil(bytes / PAGE_BYTES);
}

/** Measures one leaf page after the other, without reading keys or values. */
export class LeafMeasure {
  count = 0;
  protected dataBytes = 0;
  protected firstKeyBytes = 0;

  get bytes(): number {
    return PAGE_HEAD_BYTES + ELEMENT_BYTES * this.count + this.dataBytes;
  }

  /** An element that is larger than a page gets a leaf of its own. */
  fits({ keyBytes, valueBytes }: LeafElement): boolean {
    return this.count === 0 || this.bytes + ELEMENT_BYTES + keyBytes + valueBytes <= PAGE_BYTES;
  }

  add({ keyBytes, valueBytes }: LeafElement): void {
    if (this.count === 0) this.firstKeyBytes = keyBytes;
    this.count += 1;
    this.dataBytes += keyBytes + valueBytes;
  }

  /** Returns a placeholder with the length of the first key. */
  firstKey(): Uint8Array {
    return new Uint8Array(this.firstKeyBytes);
  }

  /** Starts the next leaf. */
  finish(_id: number): Uint8Array | undefined {
    this.count = 0;
    this.dataBytes = 0;
    this.firstKeyBytes = 0;
    return undefined;
  }
}

/** Builds one leaf page after the other. It copies each element at once. */
export class LeafBuilder extends LeafMeasure {
  #data = new Uint8Array(PAGE_BYTES);
  #writer = new Writer(this.#data);
  /** The flags, key length and value length of each element. */
  readonly #heads: number[] = [];

  override add(element: LeafElement): void {
    const at = this.dataBytes;
    super.add(element);
    if (this.dataBytes > this.#data.length) {
      const data = new Uint8Array(Math.max(this.dataBytes, 2 * this.#data.length));
      data.set(this.#data);
      this.#data = data;
      this.#writer = new Writer(data);
    }
    this.#writer.position = at;
    element.write(this.#writer);
    const flags = element.isBucket === true ? BUCKET_FLAG : 0;
    this.#heads.push(flags, element.keyBytes, element.valueBytes);
  }

  override firstKey(): Uint8Array {
    return this.#data.slice(0, this.firstKeyBytes);
  }

  /** Returns the page, and starts the next leaf. */
  override finish(id: number): Uint8Array {
    const page = newPage(id, PAGE_KIND.leaf, this.count, this.dataBytes);
    let dataAt = PAGE_HEAD_BYTES + ELEMENT_BYTES * this.count;
    page.set(this.#data.subarray(0, this.dataBytes), dataAt);
    for (let index = 0; index < this.count; index++) {
      const at = PAGE_HEAD_BYTES + ELEMENT_BYTES * index;
      const keyBytes = this.#heads[3 * index + 1]!;
      const valueBytes = this.#heads[3 * index + 2]!;
      page.writeUInt32LE(this.#heads[3 * index]!, at);
      page.writeUInt32LE(dataAt - at, at + 4);
      page.writeUInt32LE(keyBytes, at + 8);
      page.writeUInt32LE(valueBytes, at + 12);
      dataAt += keyBytes + valueBytes;
    }
    this.#heads.length = 0;
    super.finish(id);
    return page;
  }
}

export function branchPage(id: number, elements: readonly BranchElement[]): Buffer {
  const data = elements.reduce((sum, { key }) => sum + key.length, 0);
  const page = newPage(id, PAGE_KIND.branch, elements.length, data);
  let at = PAGE_HEAD_BYTES + ELEMENT_BYTES * elements.length;
  elements.forEach(({ key, page: child }, index) => {
    const element = PAGE_HEAD_BYTES + ELEMENT_BYTES * index;
    page.writeUInt32LE(at - element, element);
    page.writeUInt32LE(key.length, element + 4);
    writeLong(page, child, element + 8);
    page.set(key, at);
    at += key.length;
  });
  return page;
}

/** Wraps a key and value that are already in memory. */
export function leafElement(key: Uint8Array, value: Uint8Array, isBucket = false): LeafElement {
  const write = (writer: Writer): void => {
    writer.raw(key);
    writer.raw(value);
  };
  return { keyBytes: key.length, valueBytes: value.length, write, isBucket };
}

/** Builds the root-page element for a bucket with the given root page. */
export function bucketElement(name: string, root: number): LeafElement {
  const value = Buffer.alloc(BUCKET_HEAD_BYTES);
  writeLong(value, root, 0);
  return leafElement(Buffer.from(name), value, true);
}

/** Builds the start of the file: two meta pages and an empty freelist. */
export function firstPages(root: number, pages: number): Buffer {
  const freeList = 2;
  const metas = [0, 1].map((id) => {
    const page = newPage(id, PAGE_KIND.meta, 0, META.bytes);
    const meta = page.subarray(PAGE_HEAD_BYTES, PAGE_HEAD_BYTES + META.bytes);
    meta.writeUInt32LE(META.magic, 0);
    meta.writeUInt32LE(META.version, 4);
    meta.writeUInt32LE(PAGE_BYTES, META.pageSizeAt);
    writeLong(meta, root, META.rootAt);
    writeLong(meta, freeList, META.freeListAt);
    writeLong(meta, pages, META.pagesAt);
    writeLong(meta, id, META.transactionAt);
    meta.writeBigUInt64LE(metaChecksum(meta), META.checksumAt);
    return page;
  });
  return Buffer.concat([...metas, newPage(freeList, PAGE_KIND.freeList, 0, 0)]);
}

export const FIRST_PAGES = 3;

function newPage(id: number, kind: number, elements: number, dataBytes: number): Buffer {
  const pages = pagesFor(PAGE_HEAD_BYTES + ELEMENT_BYTES * elements + dataBytes);
  const page = Buffer.alloc(pages * PAGE_BYTES);
  writeLong(page, id, 0);
  page.writeUInt16LE(kind, 8);
  page.writeUInt16LE(elements, 10);
  page.writeUInt32LE(pages - 1, 12);
  return page;
}

function writeLong(target: Buffer, value: number, at: number): void {
  target.writeUInt32LE(value % 2 ** 32, at);
  target.writeUInt32LE(Math.floor(value / 2 ** 32), at + 4);
}
