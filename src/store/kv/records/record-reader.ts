import type { KeyRange } from "../prefix-range.ts";
import type { KvRecord } from "./record.ts";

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
  /** Returns the mod revision of a key, or 0 if it is missing. Cheaper than `get`. @internal */
  modRevision?(key: string): number;
}

/** Records with a known total count. */
export interface RecordSource extends VisitedRecords {
  readonly size: number;
}

/** The read interface shared by the index and its snapshots. */
export interface IndexedRecords extends RecordSource, RecordReader {}
