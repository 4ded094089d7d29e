import { keyToString, stringToKey } from "../../../wire/codec/key-string.ts";
import type { KvPair, RangeQuery, RangeResult } from "../../../wire/codec/kv-command.ts";
import { visibleLease } from "../leases/lease.ts";
import { spanRange } from "../prefix-range.ts";
import { type KvRecord, recordValue, valueBytes } from "../records/record.ts";
import { LazyRecord } from "../records/record-parts.ts";
import type { RecordReader, RecordVisitor } from "../records/record-reader.ts";

/**
 * Reads a range from the records of one revision, visiting only the keys it returns. `count` covers
 * the whole range. `more` is set if the limit or `bytesMax` truncated the result; the last entry
 * may exceed `bytesMax`. Values are views into the state.
 */
export function readRange(
  records: RecordReader,
  revision: number,
  query: RangeQuery,
  bytesMax: number,
): RangeResult {
  if (query.rangeEnd === undefined) return readKey(records, revision, query, bytesMax);
  const range = spanRange(query);
  const count = records.count(range);
  const entries: KvPair[] = [];
  if (query.countOnly) return { entries, count, more: false, revision };
  const entriesMax = Math.min(count, query.limit === 0 ? count : query.limit);
  let bytes = 0;
  const visit: RecordVisitor = (key, record) => {
    const entry = pairFor(key, record, query);
    entries.push(entry);
    bytes += entryBytes(entry);
    return entries.length < entriesMax && bytes < bytesMax;
  };
  if (entriesMax > 0 && bytesMax > 0) {
    if (query.descending) records.walkBack(range, visit);
    else records.walk(range, visit);
  }
  return { entries, count, more: entries.length < count, revision };
}

/** Reads a single key by direct lookup. */
function readKey(
  records: RecordReader,
  revision: number,
  query: RangeQuery,
  bytesMax: number,
): RangeResult {
  const { key, countOnly } = query;
  const name = keyToString(key);
  const record = records.get(name);
  if (record === undefined) return { entries: [], count: 0, more: false, revision };
  if (countOnly || bytesMax <= 0) return { entries: [], count: 1, more: !countOnly, revision };
  return { entries: [pairFor(name, record, query)], count: 1, more: false, revision };
}

/** Returns an entry's size for the purpose of the result size limit. */
export function entryBytes({ key, value }: KvPair): number {
  return key.length + value.length + entryAllowance;
}

/** Upper bound on an entry's numeric fields and framing. */
export const entryAllowance = 48;

/** Converts a record to the key-value pair that queries return. */
export function pairOf(key: string, record: KvRecord, keysOnly: boolean): KvPair {
  const { createRevision, modRevision, version } = record;
  const lease = visibleLease(record.lease);
  const value = keysOnly || valueBytes(record) === 0 ? noBytes : recordValue(record);
  return { key: stringToKey(key), value, createRevision, modRevision, version, lease };
}

/** A pair whose value may still be on disk. If so, it has `stored`, and its `value` is empty. */
export interface ListedPair extends KvPair {
  readonly stored?: { readonly length: number; read(): Uint8Array };
}

export interface DeferringQuery {
  /**
   * Makes the result's entries `ListedPair`s, for a response that is sent in pieces. Call
   * `KvStateMachine.holdViews` within a few seconds, to keep their values readable.
   */
  readonly defersValues?: boolean;
}

/** Like `pairOf`, but leaves a large value on disk. */
export function deferredPairOf(key: string, record: KvRecord): ListedPair {
  if (!(record instanceof LazyRecord)) return pairOf(key, record, false);
  return { ...pairOf(key, record, true), stored: { length: record.to, read: () => record.read() } };
}

/** Converts a record to the pair that `query` asks for. */
export function pairFor(
  key: string,
  record: KvRecord,
  { keysOnly, defersValues }: RangeQuery & DeferringQuery,
): ListedPair {
  return defersValues && !keysOnly ? deferredPairOf(key, record) : pairOf(key, record, keysOnly);
}

const noBytes = new Uint8Array(0);
