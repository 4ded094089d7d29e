import { invariant } from "../../../base/invariant.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import { varintSize } from "../../../wire/codec/wire-type.ts";
import { ADDRESS_BYTES } from "../pages/address.ts";
import { getUint32, NUMBER_KEY_BYTES, numberAt, putUint32, putVarint } from "../pages/bytes.ts";
import type { Cell } from "../pages/cell.ts";
import type { Cursor } from "../pages/cursor.ts";
import type { Page } from "../pages/page.ts";
import type { SearchKey } from "../pages/search-key.ts";
import type { Tree } from "../pages/tree.ts";
import type { TreeReader } from "../pages/tree-reader.ts";
import type { KvRecord } from "../records/record.ts";
import { RecordParts } from "../records/record-parts.ts";
import type { KvEvent } from "./kv-event.ts";

/**
 * An event is a cell whose key is its revision (7 bytes) and its index in that revision (4 bytes).
 * The payload holds a byte of these flags; the `eventBytes` of all earlier events, as a varint; the
 * user's key and the new record, each after its length; and the previous record.
 *
 * An event that creates a key may have a link in place of the record, so that the value is stored
 * only once. A link holds a distance (4 bytes) and the value's length, as a varint. At distance 0,
 * the record is still the key's current one. Otherwise, it is the previous record of the event that
 * lies this many events later.
 */
const hasRecord = 1;
const isRecordLarge = 2;
const hasPrevious = 4;
const isPreviousLarge = 8;
const isLink = 16;
const isSorted = 32;

/** The trees that the events are read from, both live or both frozen at the same time. */
export interface EventTrees {
  readonly events: TreeReader;
  readonly records: TreeReader;
}

/** An event that is being added. */
export interface NewEvent {
  revision: number;
  index: number;
  bytesBefore: number;
  /** Whether the keys of its revision ascend up to this event. */
  isSorted: boolean;
  /** Whether to store a link in place of the record. */
  isLink: boolean;
}

/** Appends an event. The parts must not refer to a stored page, which this could unload. */
export function appendEvent(
  tree: Tree,
  event: NewEvent,
  key: SearchKey,
  record: RecordParts | undefined,
  previous: RecordParts | undefined,
): void {
  const { bytesBefore } = event;
  tree.seekEnd();
  setEventKey(tree.key, event.revision, event.index);
  let recordBytes = 0;
  if (record) recordBytes = event.isLink ? 4 + varintSize(record.valueBytes) : record.encodedBytes;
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
    (second ? isPreviousLarge : 0) |
    (event.isLink ? isLink : 0) |
    (event.isSorted ? isSorted : 0);
  at = key.writeTo(bytes, putVarint(bytes, putVarint(bytes, at, bytesBefore), key.length));
  at = putVarint(bytes, at, recordBytes);
  if (record !== undefined && event.isLink) {
    putUint32(bytes, at, 0);
    at = putVarint(bytes, at + 4, record.valueBytes);
  } else if (record !== undefined) at = record.write(bytes, at);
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
  #cursor!: Cursor;
  #cell!: Cell;
  #leaf!: Page;
  #keyFrom = 0;
  #keyTo = 0;
  #recordFrom = 0;
  #recordTo = 0;

  open(cursor: Cursor): this {
    const cell = cursor.cell();
    this.#cursor = cursor;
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

  get isSorted(): boolean {
    return (this.#flags & isSorted) !== 0;
  }

  get isLink(): boolean {
    return (this.#flags & isLink) !== 0;
  }

  /** The total size of the new and the previous value. */
  get valueBytes(): number {
    if (this.isLink) {
      this.#cell.at = this.#recordFrom + 4;
      return this.#cell.varint();
    }
    return (this.record(parts)?.valueBytes ?? 0) + (this.#previous()?.valueBytes ?? 0);
  }

  /** Sets the distance of a link. The cursor's leaf must be writable. */
  setDistance(distance: number): void {
    invariant(this.isLink && distance > 0 && distance < 2 ** 32, "setting an invalid link");
    putUint32(this.#cell.bytes, this.#recordFrom, distance);
  }

  /** Reads the new record into `into`, unless the event is a delete. It must not be a link. */
  record(into: RecordParts): RecordParts | undefined {
    if (this.isDelete) return undefined;
    invariant(!this.isLink, "reading a link as a record");
    const cell = this.#cell;
    cell.at = this.#recordFrom;
    const isLarge = (this.#flags & isRecordLarge) !== 0;
    return into.read(cell, this.#recordTo, isLarge ? this.#leaf.largeValue(cell.to) : undefined);
  }

  /** Returns the event. The cell must then be opened again, because this may use the trees. */
  event(trees: EventTrees): KvEvent {
    const { revision, key } = this;
    const { pager } = trees.events;
    const previous = this.#previous()?.record(pager, true);
    const record = this.isLink ? this.#follow(key, trees) : this.record(parts)?.record(pager, true);
    return { revision, key, record, previous };
  }

  #follow(key: string, { events, records }: EventTrees): KvRecord {
    const distance = getUint32(this.#cell.bytes, this.#recordFrom);
    let found: RecordParts | undefined;
    if (distance === 0) {
      const cell = records.find(key);
      found = cell && parts.readCell(cell, records.found);
    } else {
      found = successor.open(events.cursorAtRank(this.#cursor.rank + distance)).#previous();
    }
    invariant(found?.modRevision === this.revision, "an event's link does not lead to its record");
    return found.record(events.pager, true);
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
const successor = new EventCell();
