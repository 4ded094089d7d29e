import { History, type HistoryBounds } from "../history/history.js";
import type { OrderedIndex } from "../records/ordered-index.js";
import type { KvRecord } from "../records/record.js";
import type { StoredEvent } from "./event-codec.js";
import type { StoredRecord } from "./store-codec.js";
import { corrupt } from "./store-reader.js";

/**
 * Rebuilds the history from a snapshot's events, on top of the restored records. Each event's
 * previous value is the value of the key's preceding event, so every value is stored once.
 */
export class HistoryRestoration {
  readonly history: History;
  readonly #bounds: HistoryBounds;
  readonly #index: OrderedIndex;
  /** Each key's record after its latest event so far. */
  readonly #latest = new Map<string, KvRecord | undefined>();
  /**
   * How many records in `#latest` differ from the store's records, and how many of its entries are
   * not deletes.
   */
  #mismatches = 0;
  #present = 0;

  constructor(bounds: HistoryBounds, index: OrderedIndex) {
    this.history = new History(bounds);
    this.#bounds = bounds;
    this.#index = index;
  }

  /** `copy` must return a record that owns its memory. @throws EngineError `DATA_CORRUPTION` */
  add(event: StoredEvent, copy: (stored: StoredRecord) => KvRecord): void {
    const { revision, key } = event;
    const previous = this.#previousOf(event, copy);
    const record = event.kept ? this.#index.get(key) : event.record && copy(event.record);
    if (event.kept && record === undefined)
      corrupt(`is missing the key of an event at revision ${revision}`);
    if (!follows(record, previous, revision)) {
      corrupt(`has an event at revision ${revision} that does not follow from the previous one`);
    }
    this.history.add(revision, key, record, previous);
    const held = event.kept ? record : this.#index.get(key);
    if (this.#latest.has(key)) this.#count(this.#latest.get(key), held, -1);
    this.#count(record, held, 1);
    this.#latest.set(key, record && retained(record));
  }

  /**
   * Does not iterate over the events again, because the state must be swapped in within one
   * event-loop iteration.
   *
   * @throws EngineError `DATA_CORRUPTION` if replaying the events does not produce the restored
   *   records
   */
  finish(writtenInHistory: number): History {
    if (this.#mismatches > 0) corrupt("has a key whose last event does not match its value");
    const left = writtenInHistory - this.#present;
    if (left !== 0)
      corrupt(`has ${left} keys that were written within its history but have no event`);
    return this.history;
  }

  #count(latest: KvRecord | undefined, held: KvRecord | undefined, by: 1 | -1): void {
    if (!isSameRecord(held, latest)) this.#mismatches += by;
    if (latest !== undefined) this.#present += by;
  }

  #previousOf(event: StoredEvent, copy: (stored: StoredRecord) => KvRecord): KvRecord | undefined {
    const { key, previous, revision } = event;
    if (this.#latest.has(key)) {
      if (previous === undefined) return this.#latest.get(key);
      return corrupt(`has an event at revision ${revision} that repeats the previous one`);
    }
    if (previous === undefined) return undefined;
    if (previous.modRevision < this.#bounds.oldestEventRevision) return copy(previous);
    return corrupt(`is missing the event that precedes one at revision ${revision}`);
  }
}

/**
 * Copies a record that is kept for long. If the index's own records survived collections, V8 would
 * allocate all later ones in the old generation, and each snapshot would leave 200 bytes of garbage
 * per key there.
 */
function retained(record: KvRecord): KvRecord {
  const { memory, from, to, createRevision, modRevision, version, lease } = record;
  return { memory, from, to, createRevision, modRevision, version, lease };
}

function follows(
  record: KvRecord | undefined,
  previous: KvRecord | undefined,
  revision: number,
): boolean {
  if (previous !== undefined && previous.modRevision >= revision) return false;
  if (record === undefined) return previous !== undefined;
  return (
    record.modRevision === revision &&
    record.createRevision === (previous?.createRevision ?? revision) &&
    record.version === (previous?.version ?? 0) + 1
  );
}

/** Compares values by identity: a record that was not taken from the store has its own copy. */
function isSameRecord(a: KvRecord | undefined, b: KvRecord | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.modRevision === b.modRevision && a.memory === b.memory && a.from === b.from;
}
