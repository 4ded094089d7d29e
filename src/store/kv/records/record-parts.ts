import { invariant } from "../../../base/invariant.ts";
import { lenderOf } from "../../../wire/codec/lent-commands.ts";
import { varintSize } from "../../../wire/codec/wire-type.ts";
import type { LargeValue } from "../pages/address.ts";
import { copyBytes, NO_BYTES, putVarint } from "../pages/bytes.ts";
import type { Cell } from "../pages/cell.ts";
import type { Page } from "../pages/page.ts";
import type { PageSpace } from "../pages/page-space.ts";
import type { Pager } from "../pages/pager.ts";
import type { KvRecord } from "./record.ts";

/** The numbers of a record, without its value. */
export type RecordNumbers = Omit<KvRecord, "memory" | "from" | "to">;

/**
 * A record on its way into or out of a cell. Instances are reused, to save allocations.
 *
 * It is encoded as four varints (the mod revision, its distance from the create revision, the
 * version and the lease), followed by the value unless that is a large one.
 */
export class RecordParts implements RecordNumbers {
  modRevision = 0;
  createRevision = 0;
  version = 0;
  lease = 0;
  /** A small value is the slice [`from`, `to`) of `bytes`, which may be a page's frame. */
  bytes: Uint8Array = NO_BYTES;
  from = 0;
  to = 0;
  large: LargeValue | undefined = undefined;

  get valueBytes(): number {
    return this.large === undefined ? this.to - this.from : this.large.length;
  }

  get encodedBytes(): number {
    const { modRevision, version, lease } = this;
    const revisions = varintSize(modRevision) + varintSize(modRevision - this.createRevision);
    const others = version + lease < 0x80 ? 2 : varintSize(version) + varintSize(lease);
    return revisions + others + this.to - this.from;
  }

  /** Reads up to the offset `to` of a cell. `large` is the value if the cell does not hold it. */
  read(cell: Cell, to: number, large: LargeValue | undefined): this {
    this.modRevision = cell.varint();
    this.createRevision = this.modRevision - cell.varint();
    this.version = cell.varint();
    this.lease = cell.varint();
    invariant(cell.at <= to, "a record is longer than its cell");
    this.bytes = cell.bytes;
    this.from = cell.at;
    this.to = to;
    this.large = large;
    cell.at = to;
    return this;
  }

  /** Reads a cell of the tree of records. */
  readCell(cell: Cell, leaf: Page): this {
    return this.read(cell, cell.to, cell.largeValues === 0 ? undefined : leaf.largeValue(cell.to));
  }

  /** Writes `encodedBytes`, and returns the offset after them. */
  write(target: Uint8Array, offset: number): number {
    let at = putVarint(target, offset, this.modRevision);
    at = putVarint(target, at, this.modRevision - this.createRevision);
    at = putVarint(target, putVarint(target, at, this.version), this.lease);
    return copyBytes(this.bytes, this.from, this.to, target, at);
  }

  setNumbers({ modRevision, createRevision, version, lease }: RecordNumbers): this {
    this.modRevision = modRevision;
    this.createRevision = createRevision;
    this.version = version;
    this.lease = lease;
    return this;
  }

  /**
   * Sets the value. A large one would keep its whole buffer alive, so it may stay there only if it
   * nearly fills the buffer, which is not lent, and `mayKeep` says that those bytes never change.
   */
  setValue(space: PageSpace, bytes: Uint8Array, from: number, to: number, mayKeep: boolean): this {
    if (to - from <= space.pager.sizes.inlineBytesMax) {
      this.bytes = bytes;
      this.from = from;
      this.to = to;
      this.large = undefined;
      return this;
    }
    const view = new Uint8Array(bytes.buffer, bytes.byteOffset + from, to - from);
    const keeps =
      mayKeep && view.length * 8 >= bytes.buffer.byteLength * 7 && lenderOf(bytes) === undefined;
    this.large = space.newValue(view, keeps);
    this.bytes = NO_BYTES;
    this.from = 0;
    this.to = 0;
    return this;
  }

  /** Copies a small value out of its page, so that the parts survive the loading of other pages. */
  detach(): this {
    const from = copies.add(this.bytes, this.from, this.to);
    this.to = from + this.to - this.from;
    this.from = from;
    this.bytes = copies.bytes;
    return this;
  }

  /** Returns the value, which stays valid. `isCold` keeps a large one out of the cache. */
  value(pager: Pager, isCold: boolean): Uint8Array {
    if (this.large !== undefined) return pager.value(this.large, isCold);
    const from = copies.add(this.bytes, this.from, this.to);
    return new Uint8Array(copies.memory, from, this.to - this.from);
  }

  /** Returns the record. It reads a stored large value, or copies one from its block, only when that is first used. */
  record(pager: Pager, isCold: boolean): KvRecord {
    const { large, createRevision, modRevision, version, lease } = this;
    if (large !== undefined && (large.bytes === undefined || large.block !== undefined)) {
      return new LazyRecord(this, large, pager, isCold);
    }
    const held = large?.bytes;
    const from = held === undefined ? copies.add(this.bytes, this.from, this.to) : held.byteOffset;
    const memory = held === undefined ? copies.memory : held.buffer;
    const to = from + this.valueBytes;
    return { memory, from, to, createRevision, modRevision, version, lease };
  }
}

export class LazyRecord implements KvRecord {
  readonly from = 0;
  readonly to: number;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: number;
  readonly #value: LargeValue;
  readonly #pager: Pager;
  readonly #isCold: boolean;
  #memory: ArrayBufferLike | undefined;

  constructor(numbers: RecordNumbers, value: LargeValue, pager: Pager, isCold: boolean) {
    this.to = value.length;
    this.createRevision = numbers.createRevision;
    this.modRevision = numbers.modRevision;
    this.version = numbers.version;
    this.lease = numbers.lease;
    this.#value = value;
    this.#pager = pager;
    this.#isCold = isCold;
  }

  get memory(): ArrayBufferLike {
    this.#memory ??= this.read().buffer;
    return this.#memory;
  }

  /** Reads the value without keeping it. */
  read(): Uint8Array {
    return this.#pager.value(this.#value, this.#isCold);
  }
}

/** Holds the small values that reads return. They share buffers, which are never reused. */
class ValueCopies {
  memory = new ArrayBuffer(0);
  bytes = new Uint8Array(this.memory);
  #end = 0;

  /** Copies a slice, and returns its offset in `memory`. */
  add(source: Uint8Array, from: number, to: number): number {
    // A buffer has length 0 if the receiver of a value has transferred it to another thread.
    if (this.#end + to - from > this.bytes.length) {
      this.memory = new ArrayBuffer(Math.max(bufferBytes, to - from));
      this.bytes = new Uint8Array(this.memory);
      this.#end = 0;
    }
    const at = this.#end;
    this.#end = copyBytes(source, from, to, this.bytes, at);
    return at;
  }
}

const bufferBytes = 8192;
const copies = new ValueCopies();
