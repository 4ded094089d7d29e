import type { KvEvent } from "../history/kv-event.ts";
import { compareKeys, type KeyRange } from "../prefix-range.ts";
import { ascending, descending, type Gone, visitMerged } from "./merged-records.ts";
import type { KvRecord } from "./record.ts";
import type { RecordReader, RecordVisitor } from "./record-reader.ts";

/**
 * The records as one operation of the latest command saw them: the current records with the
 * command's later operations undone. Results derived from them do not need to be stored for
 * retries.
 */
export class RecordsWithin implements RecordReader {
  readonly #present: RecordReader;
  /** The previous records of the keys that later operations changed. */
  readonly #before = new Map<string, KvRecord | undefined>();
  /**
   * Sorted keys that existed when the operation ran but have since been deleted. Computed lazily.
   */
  #allGone: readonly string[] | undefined;

  /** `later` holds the latest revision's events that come after the operation. */
  constructor(present: RecordReader, later: Iterable<KvEvent>) {
    this.#present = present;
    for (const { key, previous } of later) this.#before.set(key, previous);
  }

  /** Advances to a later operation that also sees `events`. Each key changes at most once. */
  advance(events: Iterable<KvEvent>): void {
    for (const { key } of events) this.#before.delete(key);
    this.#allGone = this.#allGone?.filter((key) => this.#before.has(key));
  }

  get(key: string): KvRecord | undefined {
    return this.#before.has(key) ? this.#before.get(key) : this.#present.get(key);
  }

  count(range: KeyRange): number {
    let count = this.#present.count(range);
    for (const [key, before] of this.#before) {
      if (key < range.from || key >= range.to) continue;
      count += Number(before !== undefined) - Number(this.#present.get(key) !== undefined);
    }
    return count;
  }

  walk(range: KeyRange, visit: RecordVisitor): void {
    const present = (visitor: RecordVisitor) => this.#present.walk(range, visitor);
    this.#merge(present, this.#gone(range, 1), ascending, visit);
  }

  walkBack(range: KeyRange, visit: RecordVisitor): void {
    const present = (visitor: RecordVisitor) => this.#present.walkBack(range, visitor);
    this.#merge(present, this.#gone(range, -1), descending, visit);
  }

  #merge(
    present: (visit: RecordVisitor) => void,
    gone: Iterator<Gone, void>,
    isBefore: (a: string, b: string) => boolean,
    visit: RecordVisitor,
  ): void {
    const instead = (key: string, record: KvRecord) =>
      this.#before.has(key) ? this.#before.get(key) : record;
    visitMerged({ present, instead, gone, isBefore }, visit);
  }

  /** Yields the deleted keys in ascending order, or descending if `step` is -1. */
  *#gone({ from, to }: KeyRange, step: 1 | -1): Generator<Gone, void> {
    this.#allGone ??= [...this.#before]
      .filter(([key, before]) => before !== undefined && this.#present.get(key) === undefined)
      .map(([key]) => key)
      .sort(compareKeys);
    const keys = this.#allGone;
    const [first, end] = [lowerBound(keys, from), lowerBound(keys, to)];
    for (let at = step === 1 ? first : end - 1; at >= first && at < end; at += step) {
      const key = keys[at]!;
      yield { key, record: () => this.#before.get(key) };
    }
  }
}

/** Returns the number of keys that sort before `key`. */
function lowerBound(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
