import { invariant } from "../../../base/invariant.ts";
import { countWork } from "../../../base/work.ts";
import type { KeyRange } from "../prefix-range.ts";
import {
  ascending,
  descending,
  type Gone,
  type MergedRecords,
  visitMerged,
} from "../records/merged-records.ts";
import type { KvRecord } from "../records/record.ts";
import type { RecordReader, RecordVisitor } from "../records/record-reader.ts";
import type { History } from "./history.ts";

/**
 * The records at a past, uncompacted revision. They are reconstructed by undoing later events on
 * the current records and adding the keys deleted since. The cost grows with the number of keys
 * read and the number of later writes to those keys.
 */
export class PastRecords implements RecordReader {
  readonly #present: RecordReader;
  readonly #history: History;
  readonly #revision: number;

  constructor(present: RecordReader, history: History, revision: number) {
    this.#present = present;
    this.#history = history;
    this.#revision = revision;
  }

  get(key: string): KvRecord | undefined {
    const record = this.#present.get(key);
    if (record !== undefined && record.createRevision <= this.#revision) {
      return this.#walkedBack(key, record);
    }
    const deleted = this.#history.firstDelete(key, this.#revision);
    return deleted === undefined ? undefined : this.#walkedBack(key, this.#before(key, deleted));
  }

  /** Derives the past key count from later events. Cached, because every page needs it. */
  count(range: KeyRange): number {
    const { counts } = this.#history;
    const known = counts.find(this.#revision, range);
    if (known !== undefined) return known;
    const lost = range.from < range.to ? this.#history.keysLostSince(this.#revision, range) : 0;
    const count = this.#present.count(range) + lost;
    counts.add(this.#revision, range, count);
    return count;
  }

  walk(range: KeyRange, visit: RecordVisitor): void {
    const present = (visitor: RecordVisitor) => this.#present.walk(range, visitor);
    const gone = this.#gone(range, false);
    this.#merge({ present, gone, isBefore: ascending }, visit);
  }

  walkBack(range: KeyRange, visit: RecordVisitor): void {
    const present = (visitor: RecordVisitor) => this.#present.walkBack(range, visitor);
    const gone = this.#gone(range, true);
    this.#merge({ present, gone, isBefore: descending }, visit);
  }

  #merge(records: Omit<MergedRecords, "instead">, visit: RecordVisitor): void {
    const instead = (key: string, record: KvRecord) => this.#walkedBack(key, record);
    countWork("reading keys", visitMerged({ ...records, instead }, visit));
  }

  *#gone(range: KeyRange, isDescending: boolean): Generator<Gone, void> {
    const deletes = this.#history.firstDeletes(this.#revision, range, isDescending);
    for (const { key, revision } of deletes) {
      yield { key, record: () => this.#walkedBack(key, this.#before(key, revision)) };
    }
  }

  /** Returns the past version of a record, or `undefined` if it was created since. */
  #walkedBack(key: string, record: KvRecord): KvRecord | undefined {
    if (record.createRevision > this.#revision) return undefined;
    let past = record;
    while (past.modRevision > this.#revision) past = this.#before(key, past.modRevision);
    return past;
  }

  /** Returns the record that `revision` replaced or deleted. */
  #before(key: string, revision: number): KvRecord {
    const previous = this.#history.find(revision, key)?.previous;
    invariant(
      previous !== undefined,
      () => `the history is missing a key's event at revision ${revision}`,
    );
    return previous;
  }
}
