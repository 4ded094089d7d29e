import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { PART_BYTES } from "../../../store/kv/parts.ts";
import { prefixRange } from "../../../store/kv/prefix-range.ts";
import { recordValue } from "../../../store/kv/records/record.ts";
import type { RecordReader } from "../../../store/kv/records/record-reader.ts";
import { keyToString, stringToKey } from "../../../wire/codec/key-string.ts";
import { LongRead } from "../driver/reads/pending-read.ts";
import { AnswerBytes } from "./answer-bytes.ts";

/** Number of keys read per slice, which takes about a millisecond. */
export const PART = 1_000;

/** The entries under a prefix, all at the same revision. */
export interface Scanned<Entry> {
  readonly entries: readonly Entry[];
  readonly revision: number;
}

export interface ScanParts<Entry> {
  readonly prefix: Uint8Array;
  /** Builds a result entry. `key` and `value` are views into the store. */
  readonly take: (key: Uint8Array, value: Uint8Array) => Entry;
  /** Approximate size limit of the result. Unlimited by default. */
  readonly bytesMax?: number | undefined;
}

/**
 * Reads all keys under a prefix. A small result is read immediately, and a large one incrementally
 * from a snapshot view of the current state.
 *
 * @throws EngineError `INVALID_REQUEST` as soon as the result would exceed `bytesMax`
 */
export function scanAll<Entry>(
  store: KvStateMachine,
  { prefix, take, bytesMax = Number.POSITIVE_INFINITY }: ScanParts<Entry>,
): Scanned<Entry> | LongRead<Scanned<Entry>> {
  const size = new AnswerBytes(bytesMax, "scan a longer prefix");
  const entries: Entry[] = [];
  /** Reads the next slice. Returns the key to continue after, or `undefined` at the end. */
  const add = (records: RecordReader, after?: string): string | undefined => {
    const [keysEnd, bytesEnd] = [entries.length + PART, size.bytes + PART_BYTES];
    let last = after;
    let more = false;
    records.walk(prefixRange(keyToString(prefix), after), (name, record) => {
      more = entries.length === keysEnd || size.bytes >= bytesEnd;
      if (more) return false;
      const [key, value] = [stringToKey(name), recordValue(record)];
      size.add(key, value);
      entries.push(take(key, value));
      last = name;
      return true;
    });
    return more ? last : undefined;
  };
  const { revision } = store;
  const first = add(store.records ?? store.view().state.records);
  if (first === undefined) return { entries, revision };
  const view = store.view();
  return new LongRead(
    (function* () {
      for (let after: string | undefined = first; after !== undefined;) {
        yield;
        after = add(view.state.records, after);
      }
      return { entries, revision };
    })(),
    () => view.hold(),
  );
}

/** Reads many keys incrementally, from a view of the current state. */
export function getAll(
  store: KvStateMachine,
  keys: readonly Uint8Array[],
  size: AnswerBytes,
): LongRead<(Uint8Array | undefined)[]> {
  const view = store.view();
  return new LongRead(
    (function* () {
      const values: (Uint8Array | undefined)[] = [];
      for (const key of keys) {
        const value = view.get(key);
        if (value !== undefined) size.add(key, value);
        if (values.push(value) % PART === 0) yield;
      }
      return values;
    })(),
    () => view.hold(),
  );
}
