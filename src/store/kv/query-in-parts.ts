import { countWork } from "../../base/work.ts";
import type {
  KvPair,
  KvQueryResult,
  RangeResult,
  RangeSelection,
  SelectedRangeResult,
  SelectiveRangeQuery,
} from "../../wire/codec/kv-command.ts";
import type { LeaseView } from "./leases/lease-table.ts";
import type { InParts } from "./parts.ts";
import { entryBytes, readRange } from "./query/read-range.ts";
import { QUERY_PART_KEYS, type RecordsInParts, selectInParts } from "./query/select-in-parts.ts";
import { readRecords } from "./query/select-range.ts";
import type { RecordReader } from "./records/record-reader.ts";
import type { IndexedState } from "./store-state.ts";

/** The store that a range is read from. */
export interface RangeSource {
  readonly revision: number;
  /** Returns an immutable view of the current state. */
  view(): IndexedState;
  /** Returns the records at a revision. @throws EngineError `COMPACTED` or `INVALID_REQUEST` */
  past(revision: number): RecordReader;
  /** Counts the keys currently in the range. */
  count(query: SelectiveRangeQuery): number;
  /** Runs a query in one step. */
  answer(query: SelectiveRangeQuery, bytesMax: number): KvQueryResult;
}

/** Runs a range query: in one step if it is small, otherwise incrementally. */
export function rangeInParts(
  source: RangeSource,
  query: SelectiveRangeQuery,
  bytesMax: number,
): KvQueryResult | InParts<KvQueryResult> {
  const isPresent = query.revision === 0 || query.revision === source.revision;
  const { selection } = query;
  if (selection !== undefined) {
    if (isPresent && !needsLongScan(source.count(query), query, selection)) {
      return source.answer(query, bytesMax);
    }
    const { revision } = query;
    const read = isPresent
      ? stateInParts(source.view())
      : { revision, records: () => source.past(revision) };
    return runFirstStep(selectInParts(read, query, selection, bytesMax));
  }
  const first = source.answer(nextStepQuery(query, []), bytesMax);
  if (first.kind !== "range" || !first.more || first.entries.length < QUERY_PART_KEYS) return first;
  if (!isPresent) {
    return readRemaining(
      query,
      first,
      bytesMax,
      (part, left) => source.answer(part, left) as RangeResult,
    );
  }
  const { records } = source.view();
  const { revision } = first;
  return readRemaining(query, first, bytesMax, (part, left) =>
    readRange(records, revision, part, left),
  );
}

/** Like `readRecords`, but incremental. The records must not change. */
export function* recordsInParts(
  { records, revision }: Pick<IndexedState, "revision"> & { readonly records: RecordReader },
  query: SelectiveRangeQuery,
  bytesMax: number,
): InParts<SelectedRangeResult> {
  const { selection } = query;
  if (query.countOnly || query.rangeEnd === undefined) {
    return readRecords({ records, revision, history: undefined }, query, bytesMax);
  }
  const state = stateInParts({ records, revision });
  if (selection !== undefined) return yield* selectInParts(state, query, selection, bytesMax);
  const first = readRange(records, revision, nextStepQuery(query, []), bytesMax);
  if (!first.more || first.entries.length < QUERY_PART_KEYS) return first;
  return yield* readRemaining(query, { kind: "range", ...first }, bytesMax, (part, left) =>
    readRange(records, revision, part, left),
  );
}

function stateInParts({
  records,
  revision,
}: Pick<IndexedState, "revision"> & { readonly records: RecordReader }): RecordsInParts {
  return { revision, records: () => records };
}

/** Runs the first step. Returns the result if that completes the work, otherwise the generator. */
function runFirstStep<Result>(parts: InParts<Result>): Result | InParts<Result> {
  const first = parts.next();
  return first.done === true ? first.value : parts;
}

/**
 * Whether `selectRange` would block for too long. The threshold is higher for queries on the newest
 * keys, which need no full scan.
 */
function needsLongScan(
  count: number,
  { descending }: SelectiveRangeQuery,
  { sortTarget }: RangeSelection,
): boolean {
  if (sortTarget === "value") return true;
  const isNewest = descending && (sortTarget === "createRevision" || sortTarget === "modRevision");
  return count > (isNewest ? 40 * QUERY_PART_KEYS : QUERY_PART_KEYS);
}

/** Incrementally lists the IDs of client leases, like `LeaseTable.grantedIds`. */
export function* leaseListInParts({ leases }: LeaseView): InParts<KvQueryResult> {
  const ids: number[] = [];
  for (const { id, own } of leases()) {
    // Implicit leases sort after all client leases.
    if (own) break;
    ids.push(id);
    if (ids.length % QUERY_PART_KEYS !== 0) continue;
    countWork("reading keys", QUERY_PART_KEYS);
    yield;
  }
  return { kind: "leases", ids };
}

type RangeAnswer = RangeResult & { readonly kind: "range" };

/** Reads the rest of a range after the `first` step, with the same result as a single read. */
function* readRemaining(
  query: SelectiveRangeQuery,
  first: RangeAnswer,
  bytesMax: number,
  read: (part: SelectiveRangeQuery, bytesMax: number) => RangeResult,
): InParts<RangeAnswer> {
  const limit = limitOf(query);
  const entries = [...first.entries];
  let bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
  for (let { more } = first; more && entries.length < limit && bytes < bytesMax;) {
    yield;
    const part = read(nextStepQuery(query, entries), bytesMax - bytes);
    for (const entry of part.entries) {
      entries.push(entry);
      bytes += entryBytes(entry);
    }
    more = part.more;
  }
  return { ...first, entries, more: entries.length < first.count };
}

/** Builds the query for the next step, starting after the entries already read. */
function nextStepQuery(
  query: SelectiveRangeQuery,
  answered: readonly KvPair[],
): SelectiveRangeQuery {
  const limit = Math.min(QUERY_PART_KEYS, limitOf(query) - answered.length);
  const last = answered.at(-1)?.key;
  if (last === undefined) return { ...query, limit };
  if (query.descending) return { ...query, limit, rangeEnd: last };
  const next = new Uint8Array(last.length + 1);
  next.set(last);
  return { ...query, limit, key: next };
}

function limitOf({ limit }: SelectiveRangeQuery): number {
  return limit === 0 ? Number.POSITIVE_INFINITY : limit;
}
