import type { KeySpan, RangeQuery, RangeResult } from "../../wire/codec/kv-command.ts";
import { toName } from "../workload/call.ts";
import { pairOf, type TwinRecord } from "./twin-record.ts";

/**
 * Returns a span's keys in order. Simulated keys are ASCII, so string order is byte order. Only a
 * range scans all keys; most spans are single keys, and scanning for those would dominate a run.
 */
export function keysIn(
  records: ReadonlyMap<string, unknown>,
  { key, rangeEnd }: KeySpan,
): string[] {
  const from = toName(key);
  if (rangeEnd === undefined) return records.has(from) ? [from] : [];
  const to = rangeEnd.length === 0 ? undefined : toName(rangeEnd);
  return [...records.keys()].filter((one) => one >= from && (to === undefined || one < to)).sort();
}

export function readTwinRange(
  records: ReadonlyMap<string, TwinRecord>,
  revision: number,
  query: RangeQuery,
): RangeResult {
  const keys = keysIn(records, query);
  if (query.descending) keys.reverse();
  const limit = query.limit === 0 ? keys.length : query.limit;
  const shown = query.countOnly ? [] : keys.slice(0, limit);
  return {
    entries: shown.map((key) => pairOf(key, records.get(key)!, query.keysOnly)),
    count: keys.length,
    more: !query.countOnly && keys.length > limit,
    revision,
  };
}
