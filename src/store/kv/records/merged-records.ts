import type { KvRecord } from "./record.ts";
import type { RecordVisitor } from "./record-reader.ts";

/** Another state, such as a past revision, expressed as a diff from the current state. */
export interface MergedRecords {
  /** Visits the current records. */
  readonly present: (visit: RecordVisitor) => void;
  /** Returns the key's record in the other state, or `undefined` if it is absent there. */
  readonly instead: (key: string, record: KvRecord) => KvRecord | undefined;
  /** Keys that may exist only in the other state. A current key among them must have no `record`. */
  readonly gone: Iterator<Gone, void>;
  readonly isBefore: (a: string, b: string) => boolean;
}

export interface Gone {
  readonly key: string;
  /** Evaluated lazily; `undefined` if the key is absent in the other state too. */
  readonly record: () => KvRecord | undefined;
}

/** Visits current and deleted keys in order. Returns the number of deleted keys examined. */
export function visitMerged(merged: MergedRecords, visit: RecordVisitor): number {
  const { present, instead, isBefore } = merged;
  let gone = merged.gone.next().value;
  let goesOn = true;
  let looks = 0;
  const visitGone = (until: string | undefined) => {
    while (goesOn && gone !== undefined) {
      const { key } = gone;
      if (until !== undefined && !isBefore(key, until)) return;
      const record = gone.record();
      if (record !== undefined) goesOn = visit(key, record);
      gone = merged.gone.next().value;
      looks++;
    }
  };
  present((key, record) => {
    visitGone(key);
    const held = goesOn ? instead(key, record) : undefined;
    if (held !== undefined) goesOn = visit(key, held);
    return goesOn;
  });
  visitGone(undefined);
  return looks;
}

export const ascending = (a: string, b: string): boolean => a < b;
export const descending = (a: string, b: string): boolean => a > b;
