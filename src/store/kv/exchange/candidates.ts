import type {
  ExchangeCommand,
  ExchangeCondition,
  ExchangeTake,
} from "../../../wire/codec/exchange.ts";
import { keyToString } from "../../../wire/codec/key-string.ts";
import { prefixRange } from "../prefix-range.ts";
import { type KvRecord, recordValue, valueBytes } from "../records/record.ts";
import type { RecordReader } from "../records/record-reader.ts";
import { hasField } from "./template.ts";

/** An entry of an index, with its whole key. */
export interface IndexEntry {
  readonly key: string;
  readonly record: KvRecord;
  /** The value, once `textOf` has decoded it. */
  text: string | undefined;
}

/** Returns an entry's value with one character per byte, or `undefined` if it is too large for an entry. */
export function textOf(entry: IndexEntry): string | undefined {
  if (valueBytes(entry.record) <= entryBytesMax)
    entry.text ??= keyToString(recordValue(entry.record));
  return entry.text;
}

const entryBytesMax = 4_096;
/** A take gives up after it has passed over this many scarce entries. */
const passedMax = 256;

export function allHold(
  records: RecordReader,
  prefix: string,
  conditions: readonly ExchangeCondition[],
): boolean {
  for (const { key, rangeEnd, number } of conditions) {
    if (rangeEnd === "") {
      const whole = prefix + key;
      if ((records.modRevision?.(whole) ?? records.get(whole)?.modRevision ?? 0) !== number)
        return false;
    } else if (records.count({ from: prefix + key, to: prefix + rangeEnd }) > number) return false;
  }
  return true;
}

/** Returns how many entries the limits of a take allow. */
export function roomOf(records: RecordReader, prefix: string, { limits }: ExchangeTake): number {
  let room = Number.POSITIVE_INFINITY;
  for (const { key, rangeEnd, number } of limits)
    room = Math.min(room, number - records.count({ from: prefix + key, to: prefix + rangeEnd }));
  return Math.max(0, room);
}

/** Returns the first `count` entries that a take does not pass over. */
export function candidatesOf(
  records: RecordReader,
  prefix: string,
  { index, secondIndex, scarceField, scarceMax }: ExchangeTake,
  count: number,
): IndexEntry[] {
  const entries: IndexEntry[] = [];
  if (count === 0) return entries;
  let scarce = 0;
  const visit = (key: string, record: KvRecord): boolean => {
    const entry = { key, record, text: undefined };
    if (scarceField !== "" && isScarce(entry, scarceField) && ++scarce > scarceMax)
      return scarce - scarceMax < passedMax;
    return entries.push(entry) < count;
  };
  if (secondIndex === "") records.walk(prefixRange(prefix + index), visit);
  else walkMerged(records, prefix + index, prefix + secondIndex, visit);
  return entries;
}

/** Visits the keys under two prefixes in the order of what follows the prefix, until `visit` returns false. */
function walkMerged(
  records: RecordReader,
  first: string,
  second: string,
  visit: (key: string, record: KvRecord) => boolean,
): void {
  let { from, to } = prefixRange(first);
  let continues = true;
  const visitFirst = (key: string, record: KvRecord): boolean => {
    continues = visit(key, record);
    return continues;
  };
  records.walk(prefixRange(second), (key, record) => {
    const end = `${first}${key.slice(second.length)}\0`;
    records.walk({ from, to: end }, visitFirst);
    from = end;
    continues &&= visit(key, record);
    return continues;
  });
  if (continues) records.walk({ from, to }, visit);
}

function isScarce(entry: IndexEntry, field: string): boolean {
  const text = textOf(entry) ?? "";
  return text.includes(field) && hasField(text, field) === true;
}

/**
 * Returns how many entries takes like this one could get in all, once `coming` more have been added to
 * the index. Returns `undefined` if a condition fails.
 */
export function takeable(
  records: RecordReader,
  { prefix, conditions }: ExchangeCommand,
  take: ExchangeTake,
  coming: number,
): number | undefined {
  if (!allHold(records, prefix, conditions) || !allHold(records, prefix, take.conditions))
    return undefined;
  const room = roomOf(records, prefix, take);
  let count = records.count(prefixRange(prefix + take.index));
  if (take.secondIndex !== "") count += records.count(prefixRange(prefix + take.secondIndex));
  const passesAll =
    count > 0 && take.scarceMax === 0 && candidatesOf(records, prefix, take, 1).length === 0;
  return Math.min(room, coming + (passesAll ? 0 : count));
}
