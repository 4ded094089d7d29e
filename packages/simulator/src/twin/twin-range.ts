import type { KeySpan, RangeQuery, RangeResult } from "@d-engine/codec";
import { toName } from "../workload/call.js";
import { pairOf, type TwinRecord } from "./twin-record.js";

/** Whether the key is in the span. Simulated keys are ASCII, so string order is byte order. */
export function inSpan(key: string, { key: from, rangeEnd }: KeySpan): boolean {
  const first = toName(from);
  if (rangeEnd === undefined) return key === first;
  return key >= first && (rangeEnd.length === 0 || key < toName(rangeEnd));
}

/** Performs a range read by scanning every key. */
export function readTwinRange(
  records: ReadonlyMap<string, TwinRecord>,
  revision: number,
  query: RangeQuery,
): RangeResult {
  const keys = [...records.keys()].filter((key) => inSpan(key, query)).sort();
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
