import { countWork } from "../../../base/work.ts";
import {
  asDetail,
  EXCHANGE_ENTRIES_MAX,
  type ExchangeChange,
  type ExchangeCommand,
  type ExchangeResult,
  type ExchangeStop,
  type ExchangeTake,
  type ExchangeTrim,
  type ExchangeWrite,
  emptyExchange,
  type TakenEntry,
} from "../../../wire/codec/exchange.ts";
import type { KvStore } from "../kv-store.ts";
import { prefixRange } from "../prefix-range.ts";
import { recordValue } from "../records/record.ts";
import type { WriteOutcome } from "../write-outcome.ts";
import { allHold, candidatesOf, type IndexEntry, roomOf } from "./candidates.ts";
import { EntryMover, scratch } from "./entry-mover.ts";

/** A take or trim stops once it has read, written or deleted this many bytes of values. */
const walkBytesMax = 512 * 1024;
const noGiven = { timeMs: 0, arguments: [] };

/** Applies the changes, trims and take of an exchange, in that order (rule: store-picks-job). */
export function applyExchange(store: KvStore, exchange: ExchangeCommand): WriteOutcome {
  const { prefix, take } = exchange;
  if (!allHold(store.records, prefix, exchange.conditions)) {
    const detail = asDetail(emptyExchange("unmet"));
    return { succeeded: false, revision: store.revision, existed: false, detail };
  }
  const mover = new EntryMover(store, prefix);
  const applied: boolean[] = [];
  for (const change of exchange.changes) applied.push(applyChange(mover, change));
  let isTrimBehind = false;
  for (const trim of exchange.trims) if (!applyTrim(mover, trim)) isTrimBehind = true;
  const taken: TakenEntry[] = [];
  const stop = take === undefined ? "empty" : applyTake(mover, take, taken);
  const detail = asDetail({
    kind: "exchange",
    applied,
    isTrimBehind,
    taken,
    stop,
    peeked: take === undefined || take.peek === "" ? "" : firstKeyOf(mover, take.peek),
    timeMs: take?.timeMs ?? 0,
  });
  store.commit();
  countWork("applying commands", mover.changes);
  return { succeeded: true, revision: store.revision, existed: false, detail };
}

function applyChange(mover: EntryMover, change: ExchangeChange): boolean {
  const { store, prefix } = mover;
  if (!allHold(store.records, prefix, change.conditions)) return false;
  const revision = change.hasRevision ? sortableRevision(store.revision) : "";
  const writes = new Map<string, ExchangeWrite>();
  for (const write of change.writes) {
    const key = prefix + (change.hasRevision ? write.key.replace("\0", revision) : write.key);
    if (mover.hasChanged(key) || writes.has(key)) return false;
    writes.set(key, write);
  }
  for (const [key, { value, ttlMs }] of writes)
    mover.write(key, change.hasRevision && value ? withRevision(value, revision) : value, ttlMs);
  return true;
}

function sortableRevision(revision: number): string {
  const digits = revision.toString(36);
  return String.fromCharCode(96 + digits.length) + digits;
}

function withRevision(value: Uint8Array, revision: string): Uint8Array {
  const at = value.indexOf(0);
  if (at < 0) return value;
  const whole = scratch.take(value.length + revision.length - 1);
  whole.set(value, revision.length - 1);
  whole.copyWithin(0, revision.length - 1, revision.length - 1 + at);
  for (let i = 0; i < revision.length; i++) whole[at + i] = revision.charCodeAt(i);
  return whole;
}

/** Returns whether all entries that are due have been removed. */
function applyTrim(mover: EntryMover, { index, keep, before, steps }: ExchangeTrim): boolean {
  const { store, prefix } = mover;
  const range = prefixRange(prefix + index);
  const excess = store.records.count(range) - keep;
  if (excess <= 0 && before === "") return true;
  const end = prefix + before;
  const due: IndexEntry[] = [];
  store.records.walk(range, (key, record) => {
    if (due.length >= excess && key >= end) return false;
    return due.push({ key, record, text: undefined }) <= EXCHANGE_ENTRIES_MAX;
  });
  mover.bytes = 0;
  for (let at = 0; at < due.length; at++) {
    if (at === EXCHANGE_ENTRIES_MAX || mover.bytes >= walkBytesMax) return false;
    if (typeof mover.move(due[at]!, steps, at, noGiven) === "string") return false;
  }
  return true;
}

function applyTake(mover: EntryMover, take: ExchangeTake, taken: TakenEntry[]): ExchangeStop {
  const { store, prefix } = mover;
  if (!allHold(store.records, prefix, take.conditions)) return "unmet";
  // One entry more than wanted shows whether any is left.
  const wanted = Math.min(take.count + 1, roomOf(store.records, prefix, take));
  mover.bytes = 0;
  for (const entry of candidatesOf(store.records, prefix, take, wanted)) {
    if (taken.length === take.count || mover.bytes >= walkBytesMax) return "more";
    const values = mover.move(entry, take.steps, taken.length, take);
    if (typeof values === "string") return values;
    taken.push({ key: entry.key.slice(prefix.length), value: recordValue(entry.record), values });
  }
  return "empty";
}

function firstKeyOf({ store, prefix }: EntryMover, index: string): string {
  let first = "";
  store.records.walk(prefixRange(prefix + index), (key) => {
    first = key.slice(prefix.length);
    return false;
  });
  return first;
}

/** Returns what a session keeps of a result. After a retry, the caller reads the values itself. */
export function withoutValues(result: ExchangeResult): ExchangeResult {
  const taken: TakenEntry[] = [];
  for (const { key, value } of result.taken) taken.push({ key, value, values: [] });
  return { ...result, taken };
}
