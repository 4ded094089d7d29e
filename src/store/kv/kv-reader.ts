import { keyToString, stringToKey } from "../../wire/codec/key-string.ts";
import { prefixRange } from "./prefix-range.ts";
import { recordValue } from "./records/record.ts";
import type { RecordSource } from "./records/record-reader.ts";

export interface KvEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface KvScan {
  /** Sorted by key, all from one revision. */
  readonly entries: readonly KvEntry[];
  /** The store revision that the scan saw. */
  readonly revision: number;
  /** Whether `limit` truncated the scan. To continue, pass the last key as `after`. */
  readonly more: boolean;
}

/**
 * Read access to a key-value state. It is independent of the state machine, so other state machines
 * can offer it too. All calls are synchronous and see the state between commands, never during one.
 * Values are views into the state: copy them before passing them to code that may modify them.
 */
export interface KvReader {
  /** The store revision: the number of commands that have changed the store. */
  readonly revision: number;
  get(key: Uint8Array): Uint8Array | undefined;
  /** Returns the values of `keys` in order, all from one revision. */
  getMulti(keys: readonly Uint8Array[]): (Uint8Array | undefined)[];
  /**
   * Returns the keys with `prefix` (empty for all keys) in byte order. Returns at most `limit` keys
   * (default: all), starting after the key `after` (default: from the beginning). To paginate over
   * a consistent state, scan a snapshot view.
   */
  scanPrefix(prefix: Uint8Array, limit?: number, after?: Uint8Array): KvScan;
}

/** Implements `get` for any record source. */
export function readValue(source: RecordSource, key: Uint8Array): Uint8Array | undefined {
  const record = source.get(keyToString(key));
  return record === undefined ? undefined : recordValue(record);
}

/** Implements `getMulti` for any record source. */
export function readMulti(
  source: RecordSource,
  keys: readonly Uint8Array[],
): (Uint8Array | undefined)[] {
  const values: (Uint8Array | undefined)[] = [];
  for (const key of keys) values.push(readValue(source, key));
  return values;
}

/** Implements `scanPrefix` for a record source at `revision`. */
export function readPrefix(
  source: RecordSource,
  revision: number,
  prefix: Uint8Array,
  limit: number = Number.POSITIVE_INFINITY,
  after?: Uint8Array,
): KvScan {
  const range = prefixRange(
    keyToString(prefix),
    after === undefined ? undefined : keyToString(after),
  );
  const entries: KvEntry[] = [];
  let more = false;
  source.walk(range, (key, record) => {
    more = entries.length >= limit;
    if (more) return false;
    entries.push({ key: stringToKey(key), value: recordValue(record) });
    return true;
  });
  return { entries, revision, more };
}
