import type { KeyRange } from "../prefix-range.js";
import { KeyMap } from "./key-map.js";
import { KeyOrder } from "./key-order.js";
import type { OrderedRows, RowVisitor } from "./ordered-rows.js";
import type { KvRecord } from "./record.js";
import { RecordRows, type Row, type RowReader } from "./record-rows.js";
import { setOwner } from "./value-slabs.js";

/** Called with each record in key order. Return `false` to stop. */
export type RecordVisitor = (key: string, record: KvRecord) => boolean;

/** Records that support lookups and ordered walks. */
export interface VisitedRecords {
  get(key: string): KvRecord | undefined;
  /** Visits the records of `range` in byte order. The source must not change during the walk. */
  walk(range: KeyRange, visit: RecordVisitor): void;
  /** Like `walk`, in descending order. */
  walkBack(range: KeyRange, visit: RecordVisitor): void;
}

/** The records of one revision, current or past. */
export interface RecordReader extends VisitedRecords {
  /** Counts the records in `range`. */
  count(range: KeyRange): number;
}

/** Records with a known total count. */
export interface RecordSource extends VisitedRecords {
  readonly size: number;
}

/** The read interface shared by the index and its snapshots. */
export interface IndexedRecords extends RecordSource, RecordReader {}

/**
 * Indexes records by key for point reads and ordered ranges. Records are stored in rows, with a
 * hash map and an ordered index over them.
 *
 * Overwrites, the most common write, cost one map lookup and one row update. Only inserts and
 * deletes touch the ordered index. A snapshot copies a list of a few thousand pages, and each
 * shared page is copied on its first write. Snapshots therefore never change and need no closing.
 *
 * Invariant: the map and the ordered index hold the same rows under the same keys.
 */
export class OrderedIndex implements IndexedRecords {
  readonly #rows = new RecordRows();
  readonly #map = new KeyMap();
  readonly #order = new KeyOrder();

  get size(): number {
    return this.#map.size;
  }

  get(key: string): KvRecord | undefined {
    const row = this.#map.get(key);
    return row === undefined ? undefined : this.#rows.record(row);
  }

  /** Returns the row of `key`, which stays the same until the key is removed or `shrink` runs. */
  find(key: string): Row | undefined {
    return this.#map.get(key);
  }

  /** Returns the interned key string, so that callers do not retain a copy per write. */
  keyAt(row: Row): string {
    return this.#rows.key(row);
  }

  recordAt(row: Row): KvRecord {
    return this.#rows.record(row);
  }

  /** Adds a key that does not exist yet. */
  insert(key: string, record: KvRecord): void {
    this.#link(key, this.#rows.add(key, record), record);
  }

  replace(row: Row, record: KvRecord): void {
    this.#rows.set(row, record);
    setOwner(record.memory, record.from, row);
  }

  remove(row: Row): void {
    this.#unlink(this.#rows.key(row));
    this.#rows.remove(row);
  }

  /** Frees one page if deletes have left the rows scattered. Returns how many rows moved. */
  shrink(): number {
    if (!this.#rows.isWasteful) return 0;
    return this.#rows.evacuate((row) => {
      const key = this.#rows.key(row);
      this.#unlink(key);
      this.#link(key, row, this.#rows.record(row));
    });
  }

  count(range: KeyRange): number {
    return this.#order.present.count(range);
  }

  walk(range: KeyRange, visit: RecordVisitor): void {
    this.#order.present.walk(range, visitorOf(this.#rows, visit));
  }

  walkBack(range: KeyRange, visit: RecordVisitor): void {
    this.#order.present.walkBack(range, visitorOf(this.#rows, visit));
  }

  /** Returns an immutable view of the current records. */
  snapshot(): IndexedRecords {
    const rows = this.#rows.view();
    return new IndexSnapshot(this.size, rows, this.#order.view());
  }

  #link(key: string, row: Row, record: KvRecord): void {
    this.#map.add(key, row);
    this.#order.add(key, row);
    setOwner(record.memory, record.from, row);
  }

  #unlink(key: string): void {
    this.#map.delete(key);
    this.#order.remove(key);
  }
}

class IndexSnapshot implements IndexedRecords {
  readonly size: number;
  readonly #rows: RowReader;
  readonly #order: OrderedRows;

  constructor(size: number, rows: RowReader, order: OrderedRows) {
    this.size = size;
    this.#rows = rows;
    this.#order = order;
  }

  get(key: string): KvRecord | undefined {
    const row = this.#order.find(key);
    return row === undefined ? undefined : this.#rows.record(row);
  }

  count(range: KeyRange): number {
    return this.#order.count(range);
  }

  walk(range: KeyRange, visit: RecordVisitor): void {
    this.#order.walk(range, visitorOf(this.#rows, visit));
  }

  walkBack(range: KeyRange, visit: RecordVisitor): void {
    this.#order.walkBack(range, visitorOf(this.#rows, visit));
  }
}

function visitorOf(rows: RowReader, visit: RecordVisitor): RowVisitor {
  return (key, row) => visit(key, rows.record(row));
}
