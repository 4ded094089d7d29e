import type { ListRequest } from "../../../client/api/admin/space-requests.ts";
import type {
  KeyDescription,
  KeyFolder,
  KeyListing,
} from "../../../client/api/admin/space-types.ts";
import { visibleLease } from "../../../store/kv/leases/lease.ts";
import {
  type KeyRange,
  lowestByte,
  prefixRange,
  shortBound,
} from "../../../store/kv/prefix-range.ts";
import { type KvRecord, recordValue } from "../../../store/kv/records/record.ts";
import type { RecordReader } from "../../../store/kv/records/record-reader.ts";
import type { IndexedState } from "../../../store/kv/store-state.ts";
import { keyToString, stringToKey } from "../../../wire/codec/key-string.ts";

const internalRoot = "_coordination/";
const valueStartBytes = 160;
/** Keeps a page of long keys within the size of a message. */
const pageKeyBytesMax = 512 * 1024;
/** A value on disk is read whole to check it, and a page is listed in one step. */
const pageValueBytesMax = 64 * 1024 * 1024;

/** The two clocks that deadlines refer to. */
export interface Times {
  readonly clusterMs: number;
  readonly wallMs: number;
  /** Returns a lease's deadline if the store does not have its last renewal yet. */
  readonly deadlineOf?: (lease: {
    readonly id: number;
    readonly ttlMs: number;
  }) => number | undefined;
}

/** Returns the keys that a request may reveal. */
export function listedRange({ prefix, exact }: ListRequest): KeyRange {
  const from = keyToString(shortBound(prefix));
  return exact ? { from, to: from + lowestByte } : prefixRange(from);
}

/** Lists one page. A folder is counted and skipped, so the time does not depend on its size. */
export function listKeys(state: IndexedState, request: ListRequest, times: Times): KeyListing {
  const { records, revision } = state;
  const range = listedRange(request);
  const prefix = range.from;
  const hides = request.hideInternal && surroundsInternal(prefix);
  const folderOf = (key: string): string | undefined => {
    if (hides && key.startsWith(internalRoot)) return internalRoot;
    const slash = request.recursive ? -1 : key.indexOf("/", prefix.length);
    return slash < 0 ? undefined : key.slice(0, slash + 1);
  };
  const firstAfter = (key: string) => {
    if (key === "" || key < prefix) return firstOf(records, range);
    const folder = folderOf(key);
    const from = folder === undefined ? key + lowestByte : prefixRange(folder).to;
    return firstOf(records, { from, to: range.to });
  };
  const entries: (KeyFolder | KeyDescription)[] = [];
  let keyBytes = 0;
  let valueBytes = 0;
  let next = firstAfter(keyToString(shortBound(request.after)));
  for (; next !== undefined; next = firstAfter(next.key)) {
    const folder = folderOf(next.key);
    if (hides && folder === internalRoot) continue;
    if (entries.length === request.limit || keyBytes >= pageKeyBytesMax) break;
    if (valueBytes >= pageValueBytesMax) break;
    keyBytes += next.key.length;
    if (folder === undefined) valueBytes += next.record.to - next.record.from;
    if (folder === undefined) entries.push(descriptionOf(next.key, next.record, state, times));
    else
      entries.push({
        kind: "folder",
        key: stringToKey(folder),
        keys: records.count(prefixRange(folder)),
      });
  }
  const hiddenKeys = hides ? records.count(prefixRange(internalRoot)) : 0;
  const keys = records.count(range) - hiddenKeys;
  return { entries, more: next !== undefined, keys, hiddenKeys, revision };
}

/** Whether the prefix covers the internal keys without naming them. */
function surroundsInternal(prefix: string): boolean {
  return prefix.length < internalRoot.length - 1 && internalRoot.startsWith(prefix);
}

function firstOf(records: RecordReader, range: KeyRange) {
  let first: { readonly key: string; readonly record: KvRecord } | undefined;
  records.walk(range, (key, record) => {
    first = { key, record };
    return false;
  });
  return first;
}

function descriptionOf(
  key: string,
  record: KvRecord,
  { leases }: IndexedState,
  { clusterMs, wallMs, deadlineOf }: Times,
): KeyDescription {
  const { createRevision, modRevision, version } = record;
  const value = recordValue(record);
  const lease = record.lease === 0 ? undefined : leases.get?.(record.lease);
  const nowMs = lease?.wallClock ? wallMs : Math.max(clusterMs, leases.clock.nowMs);
  const leftMs = lease && (deadlineOf?.(lease) ?? lease.deadlineMs) - nowMs;
  return {
    kind: "key",
    key: stringToKey(key),
    valueStart: value.slice(0, valueStartBytes),
    ...{ valueBytes: value.length, createRevision, modRevision, version },
    lease: visibleLease(record.lease),
    ...(leftMs !== undefined && { expiresInMs: Math.max(0, Math.round(leftMs)) }),
  };
}
