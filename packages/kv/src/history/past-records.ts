import { countWork, invariant } from "@d-engine/core";
import type { KeyRange } from "../prefix-range.js";
import {
  ascending,
  descending,
  type Gone,
  type MergedRecords,
  visitMerged,
} from "../records/merged-records.js";
import type { RecordReader, RecordVisitor } from "../records/ordered-index.js";
import type { KvRecord } from "../records/record.js";
import type { History } from "./history.js";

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
    return record === undefined ? this.#deleted(key) : this.#walkedBack(key, record);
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
    for (const key of this.#history.deletedSince(this.#revision, range, isDescending)) {
      yield { key, record: () => this.#deleted(key) };
    }
  }

  /** Returns the past record of a key that is absent now. `undefined` for a key that exists. */
  #deleted(key: string): KvRecord | undefined {
    const deletedRevision = this.#history.tombstone(key);
    return deletedRevision === undefined ? undefined : this.#before(key, deletedRevision);
  }

  /** Returns the past record of a key whose current record is `record`. */
  #walkedBack(key: string, record: KvRecord): KvRecord | undefined {
    return record.modRevision <= this.#revision ? record : this.#before(key, record.modRevision);
  }

  /** Returns the past record of a key that changed in revision `changed`. */
  #before(key: string, changed: number): KvRecord | undefined {
    let revision = changed;
    while (revision > this.#revision) {
      const event = this.#history.find(revision, key);
      invariant(
        event !== undefined,
        () => `the history is missing a key's event at revision ${revision}`,
      );
      const { previous, deletedRevision } = event;
      if (previous === undefined) revision = deletedRevision;
      else if (previous.modRevision <= this.#revision) return previous;
      else revision = previous.modRevision;
    }
    return undefined;
  }
}
