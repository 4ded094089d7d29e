import type { KvRecord } from "./record.js";
import { pageBits, pageRows, RecordPage } from "./record-page.js";

/** The slot of a key and its record, stable until the key is removed. */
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
  /** An empty page is freed, and recreated when needed. */
  readonly #pages: (RecordPage | undefined)[] = [];
  /** The pages with free rows. The last one is filled first. */
  readonly #open: number[] = [];
  /** The number of snapshot views taken so far. */
  #epoch = 0;

  key(row: Row): string {
    return this.#pages[pageOf(row)]!.key(slotOf(row));
  }

  record(row: Row): KvRecord {
    return this.#pages[pageOf(row)]!.record(slotOf(row));
  }

  add(key: string, record: KvRecord): Row {
    if (this.#open.length === 0) this.#open.push(this.#pages.length);
    const at = this.#open.at(-1)!;
    const page = this.#writable(at);
    const place = page.add(key, record);
    if (page.isFull) this.#open.pop();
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
    if (page.size === 0) this.#pages[at] = undefined;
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

  #writable(at: number): RecordPage {
    const page = this.#pages[at];
    if (page?.epoch === this.#epoch) return page;
    const own = page?.copy(this.#epoch) ?? new RecordPage(this.#epoch);
    this.#pages[at] = own;
    return own;
  }
}

function pageOf(row: Row): number {
  return row >>> pageBits;
}

function slotOf(row: Row): number {
  return row & (pageRows - 1);
}
