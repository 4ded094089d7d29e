import { History, type HistoryBounds } from "../history/history.ts";
import type { Forest } from "../pages/forest.ts";
import { SearchKey } from "../pages/search-key.ts";
import { type RecordNumbers, RecordParts } from "../records/record-parts.ts";
import { TreeRecords } from "../records/tree-records.ts";
import type { StoredEvent } from "./event-codec.ts";
import type { StoredRecord } from "./store-codec.ts";
import { corrupt } from "./store-reader.ts";

/** A key's latest event so far. */
interface Latest {
  readonly ordinal: number;
  readonly isDelete: boolean;
  /** Whether the store has the key as this event left it. */
  readonly isCurrent: boolean;
}

/**
 * Rebuilds the history from a snapshot's events, on top of the restored records. Each event's
 * previous value is the value of the key's preceding event, so a snapshot has every value once.
 */
export class HistoryRestoration {
  readonly history: History;

  readonly #bounds: HistoryBounds;
  readonly #forest: Forest;
  readonly #records: TreeRecords;
  readonly #latest = new Map<string, Latest>();
  readonly #key = new SearchKey();
  readonly #record = new RecordParts();
  readonly #previous = new RecordParts();
  #events = 0;
  /** How many entries of `#latest` are not current, and how many are not deletes. */
  #mismatches = 0;
  #present = 0;

  constructor(bounds: HistoryBounds, forest: Forest) {
    this.history = new History(forest, bounds);
    this.#bounds = bounds;
    this.#forest = forest;
    this.#records = new TreeRecords(forest.trees.records);
  }

  /** @throws EngineError `DATA_CORRUPTION` */
  add(event: StoredEvent): void {
    const { revision, key, kept } = event;
    const latest = this.#latest.get(key);
    const previous = this.#previousOf(event, latest);
    const held = this.#records.parts(key)?.detach();
    if (kept && held === undefined)
      corrupt(`is missing the key of an event at revision ${revision}`);
    const record = kept ? held : event.record && this.#parts(event.record, this.#record);
    if (!follows(record, previous, revision)) {
      corrupt(`has an event at revision ${revision} that does not follow from the previous one`);
    }
    this.history.append(revision, this.#key.set(key), record, previous);
    const isDelete = record === undefined;
    const isCurrent = kept || (isDelete && held === undefined);
    const next = { ordinal: this.#events++, isDelete, isCurrent };
    if (latest !== undefined) this.#count(latest, -1);
    this.#count(next, 1);
    this.#latest.set(key, next);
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

  #count({ isCurrent, isDelete }: Latest, by: 1 | -1): void {
    if (!isCurrent) this.#mismatches += by;
    if (!isDelete) this.#present += by;
  }

  #previousOf(event: StoredEvent, latest: Latest | undefined): RecordParts | undefined {
    const { previous, revision } = event;
    if (latest !== undefined) {
      if (previous === undefined) return this.history.recordAt(latest.ordinal, this.#previous);
      return corrupt(`has an event at revision ${revision} that repeats the previous one`);
    }
    if (previous === undefined) return undefined;
    if (previous.modRevision < this.#bounds.oldestEventRevision) {
      return this.#parts(previous, this.#previous);
    }
    return corrupt(`is missing the event that precedes one at revision ${revision}`);
  }

  #parts(stored: StoredRecord, into: RecordParts): RecordParts {
    const { value } = stored;
    return into.setNumbers(stored).setValue(this.#forest.space, value, 0, value.length, false);
  }
}

function follows(
  record: RecordNumbers | undefined,
  previous: RecordNumbers | undefined,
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
