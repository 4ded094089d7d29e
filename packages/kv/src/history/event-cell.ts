import { keyToString, varintSize } from "@d-engine/codec";
import { ADDRESS_BYTES } from "../pages/address.js";
import { NUMBER_KEY_BYTES, numberAt, putVarint } from "../pages/bytes.js";
import type { Cell } from "../pages/cell.js";
import type { Cursor } from "../pages/cursor.js";
import type { Page } from "../pages/page.js";
import type { Pager } from "../pages/pager.js";
import type { SearchKey } from "../pages/search-key.js";
import type { Tree } from "../pages/tree.js";
import { RecordParts } from "../records/record-parts.js";
import type { KvEvent } from "./kv-event.js";

/**
 * An event is a cell whose key is its revision (7 bytes) and its index in that revision (4 bytes).
 * The payload holds a byte of these flags; the `eventBytes` of all earlier events, as a varint; the
 * user's key and the new record, each after its length; and the previous record.
 */
const hasRecord = 1;
const isRecordLarge = 2;
const hasPrevious = 4;
const isPreviousLarge = 8;

/** An event that is being added. */
export interface NewEvent {
  revision: number;
  index: number;
  bytesBefore: number;
}

/** Appends an event. The parts must not refer to a stored page, which this could unload. */
export function appendEvent(
  tree: Tree,
  { revision, index, bytesBefore }: NewEvent,
  key: SearchKey,
  record: RecordParts | undefined,
  previous: RecordParts | undefined,
): void {
  tree.seekEnd();
  setEventKey(tree.key, revision, index);
  const recordBytes = record === undefined ? 0 : record.encodedBytes;
  const lengths = varintSize(bytesBefore) + varintSize(key.length) + varintSize(recordBytes);
  const payloadBytes = 1 + lengths + key.length + recordBytes + (previous?.encodedBytes ?? 0);
  const first = record?.large;
  const second = previous?.large;
  let at = tree.reserve(payloadBytes, (first ? 1 : 0) + (second ? 1 : 0));
  const leaf = tree.cursor.pages[0]!;
  const { bytes } = leaf;
  bytes[at++] =
    (record ? hasRecord : 0) |
    (first ? isRecordLarge : 0) |
    (previous ? hasPrevious : 0) |
    (second ? isPreviousLarge : 0);
  at = key.writeTo(bytes, putVarint(bytes, putVarint(bytes, at, bytesBefore), key.length));
  at = putVarint(bytes, at, recordBytes);
  if (record !== undefined) at = record.write(bytes, at);
  if (previous !== undefined) at = previous.write(bytes, at);
  if (first !== undefined) tree.space.putValue(leaf, at, first);
  if (second !== undefined) tree.space.putValue(leaf, first ? at + ADDRESS_BYTES : at, second);
  tree.finish();
}

function setEventKey(key: SearchKey, revision: number, index: number): void {
  const units = key.resize(NUMBER_KEY_BYTES + 4);
  const high = Math.floor(revision / 2 ** 32);
  for (let i = 0; i < 4; i++) {
    const shift = 24 - 8 * i;
    if (i > 0) units[i - 1] = (high >>> shift) & 0xff;
    units[3 + i] = (revision >>> shift) & 0xff;
    units[7 + i] = (index >>> shift) & 0xff;
  }
}

/** Reads the event at a cursor in place. It is valid until any tree is used again. */
export class EventCell {
  revision = 0;
  bytesBefore = 0;
  #flags = 0;
  #cell!: Cell;
  #leaf!: Page;
  #keyFrom = 0;
  #keyTo = 0;
  #recordFrom = 0;
  #recordTo = 0;

  open(cursor: Cursor): this {
    const cell = cursor.cell();
    this.#cell = cell;
    this.#leaf = cursor.pages[0]!;
    this.revision = numberAt(cell.bytes, cell.keyFrom);
    this.#flags = cell.bytes[cell.at++]!;
    this.bytesBefore = cell.varint();
    const keyBytes = cell.varint();
    this.#keyFrom = cell.at;
    cell.at += keyBytes;
    this.#keyTo = cell.at;
    const recordBytes = cell.varint();
    this.#recordFrom = cell.at;
    this.#recordTo = cell.at + recordBytes;
    return this;
  }

  get key(): string {
    return keyToString(this.#cell.bytes, this.#keyFrom, this.#keyTo);
  }

  get isDelete(): boolean {
    return (this.#flags & hasRecord) === 0;
  }

  get isCreate(): boolean {
    return (this.#flags & hasPrevious) === 0;
  }

  /** The total size of the new and the previous value. */
  get valueBytes(): number {
    return (this.record(parts)?.valueBytes ?? 0) + (this.#previous()?.valueBytes ?? 0);
  }

  /** Reads the new record into `into`, unless the event is a delete. */
  record(into: RecordParts): RecordParts | undefined {
    if (this.isDelete) return undefined;
    const cell = this.#cell;
    cell.at = this.#recordFrom;
    const isLarge = (this.#flags & isRecordLarge) !== 0;
    return into.read(cell, this.#recordTo, isLarge ? this.#leaf.largeValue(cell.to) : undefined);
  }

  event(pager: Pager): KvEvent {
    const record = this.record(parts)?.record(pager, true);
    const previous = this.#previous()?.record(pager, true);
    return { revision: this.revision, key: this.key, record, previous, deletedRevision: 0 };
  }

  #previous(): RecordParts | undefined {
    if (this.isCreate) return undefined;
    const cell = this.#cell;
    cell.at = this.#recordTo;
    const isLarge = (this.#flags & isPreviousLarge) !== 0;
    const large = isLarge ? this.#leaf.largeValue(cell.end - ADDRESS_BYTES) : undefined;
    return parts.read(cell, cell.to, large);
  }
}

const parts = new RecordParts();
