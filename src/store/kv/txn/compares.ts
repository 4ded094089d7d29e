import { assertNever } from "../../../base/invariant.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import type { Compare, CompareResult } from "../../../wire/codec/kv-command.ts";
import type { History } from "../history/history.ts";
import { visibleLease } from "../leases/lease.ts";
import type { LeaseTable } from "../leases/lease-table.ts";
import { type InParts, PART_KEYS } from "../parts.ts";
import { type KeyRange, lowestByte, spanRange } from "../prefix-range.ts";
import { type KvRecord, recordValue, valueBytes } from "../records/record.ts";
import type { RecordReader } from "../records/record-reader.ts";

/** Keys that range compares examine between two yields: about a millisecond of work. */
const partKeys = 4_096;

/** Maximum events to examine in one step. With more, the keys are walked incrementally instead. */
const recentEventsMax = 8 * partKeys;

/** Keys that the compares of a transaction have examined since the last yield. */
export interface CompareWork {
  keys: number;
}

/** Counts the search that each compare needs. Returns true if the caller must yield before it. */
export function startsNewStep(work: CompareWork): boolean {
  const isSpent = work.keys >= partKeys;
  work.keys = (isSpent ? 0 : work.keys) + partKeys / PART_KEYS;
  return isSpent;
}

/**
 * Evaluates a compare against its key, or against every key in its range. For a missing key, all
 * numbers are 0 and every value compare fails. As in etcd, an empty range counts as a missing key.
 *
 * Stops at the first key that fails. The scan is skipped if the numbers involved or the latest
 * events already decide the result. The source must not change between steps.
 */
export function* compareHolds(
  source: CompareSource,
  compare: Compare,
  work: CompareWork = { keys: 0 },
): InParts<boolean> {
  const { records } = source;
  const isTrue = holdsAtOnce(source, compare);
  if (isTrue !== undefined) return isTrue;
  const range = spanRange(compare);
  const keys = records.count(range);
  if (keys === 0) return recordHolds(source, undefined, compare);
  if (alwaysHolds(compare, source.revision)) return true;
  const isOlder = isOlderThan(source, range, Math.min(keys, recentEventsMax), compare, work);
  return isOlder ?? (yield* allHold(source, range, compare, work));
}

/** Evaluates a count or a compare of one key, which need no steps. Otherwise returns `undefined`. */
export function holdsAtOnce(source: CompareSource, compare: Compare): boolean | undefined {
  const { records } = source;
  if (compare.target === "count") {
    return satisfies(records.count(spanRange(compare)) - compare.number, compare.result);
  }
  if (compare.rangeEnd !== undefined) return undefined;
  return recordHolds(source, records.get(keyToString(compare.key)), compare);
}

function* allHold(
  source: CompareSource,
  range: KeyRange,
  compare: Compare,
  work: CompareWork,
): InParts<boolean> {
  // Long values take longer to compare, and to read from disk.
  const weight = 1 + (compare.value.length >>> 7);
  let holds = true;
  for (let from: string | undefined = range.from; ;) {
    const rest = { from, to: range.to };
    from = undefined;
    source.records.walk(rest, (key, record) => {
      holds = recordHolds(source, record, compare);
      work.keys += weight + (readsValue(record, compare) ? valueBytes(record) >>> 9 : 0);
      if (work.keys >= partKeys) from = key + lowestByte;
      return holds && from === undefined;
    });
    if (!holds || from === undefined) return holds;
    work.keys = 0;
    yield;
  }
}

/** The current state: its records and history. */
export interface CompareSource {
  readonly records: RecordReader;
  readonly revision: number;
  readonly history: Pick<History, "visitPutsBack">;
  readonly leases: Pick<LeaseTable, "aliasOf">;
}

/**
 * Whether a compare holds for every possible existing key, given that its revisions and version lie
 * between 1 and the store's revision.
 */
function alwaysHolds({ target, result, number }: Compare, revision: number): boolean {
  if (target === "value" || target === "lease") return false;
  if (result === "greater") return number < 1;
  if (result === "less") return number > revision;
  return result === "notEqual" && (number < 1 || number > revision);
}

/**
 * Uses recent events to check that all keys in the range were created or written before a given
 * revision, usually one that the caller has just read. Returns `undefined` for other kinds of
 * compare, or if there have been more than `eventsMax` events since that revision.
 */
function isOlderThan(
  { records, revision, history }: CompareSource,
  { from, to }: KeyRange,
  eventsMax: number,
  { target, result, number }: Compare,
  work: CompareWork,
): boolean | undefined {
  if (result !== "less" || (target !== "createRevision" && target !== "modRevision")) {
    return undefined;
  }
  let isOlder = true;
  const isDone = history.visitPutsBack(number, revision, eventsMax, (key) => {
    work.keys += 1;
    if (key >= from && key < to) isOlder = (records.get(key)?.[target] ?? 0) < number;
    return isOlder;
  });
  return isDone ? isOlder : undefined;
}

function recordHolds(
  { leases }: CompareSource,
  record: KvRecord | undefined,
  compare: Compare,
): boolean {
  const { target, result, alias } = compare;
  if (target === "lease" && alias !== undefined) {
    const held = leases.aliasOf(record?.lease ?? 0);
    return satisfies(held === alias ? 0 : held > alias ? 1 : -1, result);
  }
  if (target !== "value") return satisfies(numberOf(record, target) - compare.number, result);
  if (record === undefined) return false;
  if (!readsValue(record, compare)) return result === "notEqual";
  return satisfies(Buffer.compare(recordValue(record), compare.value), result);
}

/** Values of different lengths are unequal, whatever their bytes are. */
function readsValue(record: KvRecord, { target, result, value }: Compare): boolean {
  if (target !== "value") return false;
  return result === "less" || result === "greater" || valueBytes(record) === value.length;
}

function numberOf(
  record: KvRecord | undefined,
  target: Exclude<Compare["target"], "value">,
): number {
  if (record === undefined) return 0;
  switch (target) {
    case "version":
      return record.version;
    case "createRevision":
      return record.createRevision;
    case "modRevision":
      return record.modRevision;
    case "lease":
      return visibleLease(record.lease);
    case "count":
      return 1;
    default:
      return assertNever(target);
  }
}

/** `order` is the result of comparing the stored value with the given one. */
function satisfies(order: number, result: CompareResult): boolean {
  switch (result) {
    case "equal":
      return order === 0;
    case "notEqual":
      return order !== 0;
    case "greater":
      return order > 0;
    case "less":
      return order < 0;
    default:
      return assertNever(result);
  }
}
