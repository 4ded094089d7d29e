import type {
  KvPair,
  RangeSelection,
  SelectedRangeResult,
  SelectiveRangeQuery,
  SortTarget,
} from "../../../wire/codec/kv-command.ts";
import type { History } from "../history/history.ts";
import { runToCompletion } from "../parts.ts";
import { compareKeys, type KeyRange, spanRange } from "../prefix-range.ts";
import type { KvRecord } from "../records/record.ts";
import type { RecordReader } from "../records/record-reader.ts";
import { entryBytes, pairFor, readRange } from "./read-range.ts";
import { isSelected, selectInParts } from "./select-in-parts.ts";

/** The records to read and their revision. */
export interface SelectionSource {
  readonly records: RecordReader;
  readonly revision: number;
  /** The history. Set only if the records are the current ones. */
  readonly history: History | undefined;
}

/** Runs a range query, optionally filtered or sorted, on the given records. */
export function readRecords(
  source: SelectionSource,
  query: SelectiveRangeQuery,
  bytesMax: number,
): SelectedRangeResult {
  const { selection } = query;
  return selection === undefined
    ? readRange(source.records, source.revision, query, bytesMax)
    : selectRange(source, query, selection, bytesMax);
}

/**
 * Runs a range query that filters or sorts. A query for the newest few keys uses the history, so
 * that a lock waiter finds its predecessor quickly. Other queries scan the whole range.
 */
export function selectRange(
  source: SelectionSource,
  query: SelectiveRangeQuery,
  selection: RangeSelection,
  bytesMax: number,
): SelectedRangeResult {
  const { records, revision } = source;
  const range = spanRange(query);
  const count = records.count(range);
  const entries: KvPair[] = [];
  if (query.countOnly) return { entries, count, more: false, revision, selected: true };
  const { sortTarget } = selection;
  if (sortTarget === "value")
    return runToCompletion(
      selectInParts({ revision, records: () => records }, query, selection, bytesMax),
    );
  const limit = query.limit === 0 ? count : Math.min(count, query.limit);
  const order = orderOf(sortTarget, query.descending);
  const newest = query.descending ? newestOf(source, range, selection, limit + 1) : undefined;
  // Fetch one extra record to know whether there are more.
  const found = newest?.sort(order) ?? bestOf(records, range, selection, order, limit + 1);
  let bytes = 0;
  for (const [key, record] of found) {
    if (entries.length === limit || bytes >= bytesMax) break;
    const entry = pairFor(key, record, query);
    entries.push(entry);
    bytes += entryBytes(entry);
  }
  return { entries, count, more: entries.length < found.length, revision, selected: true };
}

type Found = readonly [key: string, record: KvRecord];

/** Returns the first `wanted` records in `order`, discarding others as it goes to bound memory. */
function bestOf(
  records: RecordReader,
  range: KeyRange,
  selection: RangeSelection,
  order: (a: Found, b: Found) => number,
  wanted: number,
): Found[] {
  const found: Found[] = [];
  records.walk(range, (key, record) => {
    if (!isSelected(record, selection)) return true;
    found.push([key, record]);
    if (found.length >= 2 * wanted + surplusMin) found.sort(order).length = wanted;
    return true;
  });
  found.sort(order);
  return found.slice(0, wanted);
}

/** Minimum number of surplus records to accumulate before sorting and trimming. */
const surplusMin = 1_000;

/**
 * Finds the newest records by walking the history backward. Returns `undefined` for other sort
 * orders, or if a full scan would be faster.
 */
function newestOf(
  { records, revision, history }: SelectionSource,
  range: KeyRange,
  selection: RangeSelection,
  wanted: number,
): Found[] | undefined {
  const { sortTarget } = selection;
  if (history === undefined) return undefined;
  if (sortTarget !== "createRevision" && sortTarget !== "modRevision") return undefined;
  const isMade = sortTarget === "createRevision";
  const from = (isMade ? selection.minCreateRevision : selection.minModRevision) ?? 1;
  const to = (isMade ? selection.maxCreateRevision : selection.maxModRevision) ?? revision;
  const found: Found[] = [];
  let last = 0;
  const isDone = history.visitPutsBack(from, to, records.count(range), (key, put) => {
    // Keys within one revision are unordered, so read the whole revision.
    if (found.length >= wanted && put < last) return false;
    if (key < range.from || key >= range.to) return true;
    const record = records.get(key);
    // Skip keys that were deleted, overwritten or recreated since.
    if (record?.[sortTarget] !== put || !isSelected(record, selection)) return true;
    last = put;
    found.push([key, record]);
    return true;
  });
  return isDone ? found : undefined;
}

/** Builds the comparator. Ties are broken by key, and `descending` reverses the whole order. */
function orderOf(sortTarget: Exclude<SortTarget, "value">, descending: boolean) {
  const ascending = (a: Found, b: Found): number => {
    if (sortTarget === "key") return compareKeys(a[0], b[0]);
    const order = a[1][sortTarget] - b[1][sortTarget];
    return order === 0 ? compareKeys(a[0], b[0]) : order;
  };
  return descending ? (a: Found, b: Found) => ascending(b, a) : ascending;
}
