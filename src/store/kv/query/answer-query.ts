import { EngineError } from "../../../base/errors.ts";
import { assertNever } from "../../../base/invariant.ts";
import { keyToString, stringToKey } from "../../../wire/codec/key-string.ts";
import type {
  KvQuery,
  KvQueryResult,
  LeaseStatus,
  RangeQuery,
  RangeResult,
  SelectedRangeResult,
  SelectiveRangeQuery,
} from "../../../wire/codec/kv-command.ts";
import type { History } from "../history/history.ts";
import { PastRecords } from "../history/past-records.ts";
import { revisionRefusal } from "../history/revision-refusals.ts";
import type { KvStore } from "../kv-store.ts";
import type { LeaseTable } from "../leases/lease-table.ts";
import { lowestByte, spanRange } from "../prefix-range.ts";
import type { RecordReader } from "../records/record-reader.ts";
import type { ReadSource } from "../store-state.ts";
import type { WriteRefusal } from "../write-outcome.ts";
import { readRange } from "./read-range.ts";
import { selectRange } from "./select-range.ts";

/**
 * Runs a query. `nowMs` is the cluster time, used for remaining lease times.
 *
 * @throws EngineError as documented on `KvStateMachine.query`
 */
export function answerQuery(
  store: KvStore,
  query: KvQuery,
  bytesMax: number,
  nowMs: number,
): KvQueryResult {
  switch (query.kind) {
    case "range":
      return { kind: "range", ...answerRange(store, query, bytesMax) };
    case "leaseTimeToLive":
      return { kind: "lease", ...leaseStatus(store.leases, query.id, query.keys, nowMs) };
    case "leaseList":
      return { kind: "leases", ids: [...store.leases.grantedIds()] };
    default:
      return assertNever(query);
  }
}

/** Runs a range query. @throws EngineError like `answerQuery` */
export function answerRange(
  store: ReadSource,
  query: SelectiveRangeQuery,
  bytesMax: number,
): SelectedRangeResult {
  if (query.key.length === 0 && query.rangeEnd === undefined) {
    throw new EngineError("INVALID_REQUEST", "the key is empty; give a key or the end of a range");
  }
  const revision = query.revision === 0 ? store.revision : query.revision;
  const records = recordsAt(store, revision);
  const { selection } = query;
  if (selection !== undefined) {
    const history = revision === store.revision ? store.history : undefined;
    return selectRange({ records, revision, history }, query, selection, bytesMax);
  }
  const page = readRange(records, revision, query, bytesMax);
  rememberRest(store.history, query, page);
  return page;
}

/** Caches the count of the remaining range, which a request for the next page will need. */
function rememberRest(
  { counts }: History,
  query: RangeQuery,
  { entries, count, more, revision }: RangeResult,
): void {
  const last = entries.at(-1);
  if (!more || last === undefined) return;
  const { from, to } = spanRange(query);
  const key = keyToString(last.key);
  const rest = query.descending ? { from, to: key } : { from: key + lowestByte, to };
  counts.add(revision, rest, count - entries.length);
}

/** @throws EngineError `COMPACTED`, or `INVALID_REQUEST` for a future revision */
export function recordsAt(store: ReadSource, revision: number): RecordReader {
  if (revision === store.revision) return store.records;
  const refusal = revisionRefusal(store, revision);
  if (refusal !== undefined) fail(refusal);
  return new PastRecords(store.records, store.history, revision);
}

function leaseStatus(
  leases: LeaseTable,
  id: number,
  withKeys: boolean,
  nowMs: number,
): LeaseStatus {
  const lease = leases.granted(id);
  if (lease === undefined) return { id, ttlMs: 0, remainingMs: 0, keys: [] };
  const remainingMs = Math.max(0, lease.deadlineMs - Math.max(nowMs, leases.nowMs));
  const keys = withKeys ? leases.keysOf(id).map(stringToKey) : [];
  return { id, ttlMs: lease.ttlMs, remainingMs, keys };
}

function fail({ code, message }: WriteRefusal): never {
  throw new EngineError(code, message);
}
