import type { KvRecord } from "./record.js";
import { pageBits, pageRows, RecordPage } from "./record-page.js";

/** The slot of a key and its record, stable until the key is removed or its page is evacuated. */
export type Row = number;

/** Reads keys and records by row. */
export interface RowReader {
  key(row: Row): string;
  record(row: Row): KvRecord;
}

/**
 * Stores all records in rows instead of objects. The garbage collector visits every object, and
 * with three objects for each of a million keys, a collection took half a second. A B+tree of
 * objects also used twice the memory.
 *
 * Rows are grouped in pages. A snapshot view copies only the page list; the first write to a shared
 * page copies that page, which takes microseconds.
 */
export class RecordRows implements RowReader {
  /** An empty page is usually freed, and recreated when needed. */
  readonly #pages: (RecordPage | undefined)[] = [];
  /** The pages with free rows. The last one is filled first. */
  readonly #open: number[] = [];
  /** The indexes of freed pages. */
  readonly #vacant: number[] = [];
  #size = 0;
  /** The number of snapshot views taken so far. */
  #epoch = 0;

  /** Whether so many rows are free that `evacuate` is due. */
  get isWasteful(): boolean {
    const rows = (this.#pages.length - this.#vacant.length) * pageRows;
    return rows > 1.5 * this.#size + freeRowsMin;
  }

  key(row: Row): string {
    return this.#pages[pageOf(row)]!.key(slotOf(row));
  }

  record(row: Row): KvRecord {
    return this.#pages[pageOf(row)]!.record(slotOf(row));
  }

  add(key: string, record: KvRecord): Row {
    if (this.#open.length === 0) this.#open.push(this.#vacant.pop() ?? this.#pages.length);
    const at = this.#open.at(-1)!;
    const page = this.#writable(at);
    const place = page.add(key, record);
    if (page.isFull) this.#open.pop();
    this.#size++;
    return (at << pageBits) | place;
  }

  set(row: Row, record: KvRecord): void {
    this.#writable(pageOf(row)).set(slotOf(row), record);
  }

  remove(row: Row): void {
    const at = pageOf(row);
    const page = this.#writable(at);
    if (page.isFull) this.#open.push(at);
    page.remove(slotOf(row));
    this.#size--;
    // Keep the only open page, or a key that comes and goes would allocate one each time.
    if (page.size === 0 && this.#open.length > 1) this.#free(at);
  }

  /** Moves the rows of the emptiest page to others, and returns the work done. Requires `isWasteful`. */
  evacuate(onMoved: (row: Row) => void): number {
    const sizeOf = (at: number): number => this.#pages[at]!.size;
    const at = this.#open.reduce((best, other) => (sizeOf(other) < sizeOf(best) ? other : best));
    const page = this.#pages[at]!;
    this.#free(at);
    this.#size -= page.size;
    for (const slot of page.usedSlots()) onMoved(this.add(page.key(slot), page.record(slot)));
    return Math.max(1, page.size);
  }

  /** Returns an immutable view of the current rows. */
  view(): RowReader {
    this.#epoch++;
    const pages = this.#pages.slice();
    return {
      key: (row) => pages[pageOf(row)]!.key(slotOf(row)),
      record: (row) => pages[pageOf(row)]!.record(slotOf(row)),
    };
  }

  #free(at: number): void {
    this.#pages[at] = undefined;
    this.#open.splice(this.#open.lastIndexOf(at), 1);
    this.#vacant.push(at);
  }

  #writable(at: number): RecordPage {
    const page = this.#pages[at];
    if (page?.epoch === this.#epoch) return page;
    const own = page?.copy(this.#epoch) ?? new RecordPage(this.#epoch);
    this.#pages[at] = own;
    return own;
  }
}

/** Free rows that are never worth moving records for. */
const freeRowsMin = 8 * pageRows;

function pageOf(row: Row): number {
  return row >>> pageBits;
}

function slotOf(row: Row): number {
  return row & (pageRows - 1);
}
