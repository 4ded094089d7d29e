/** Brings the state machine and the simulator's reference model into one format. */
import type { KeySpan } from "@d-engine/codec";
import { keysIn } from "../../simulator/src/twin/twin-range.js";
import {
  describeResult,
  shownLease,
  type TwinOutcome,
  type TwinRecord,
} from "../../simulator/src/twin/twin-record.js";
import { type KvRecord, recordValue, visibleLease, type WriteOutcome } from "../src/index.js";
import { bytes, text } from "./commands.js";

/** A record with its key, and its lease as clients see it. */
export type ShownRecord = TwinRecord & { readonly key: string };

export function seenOutcome({ refusal, detail, ...outcome }: WriteOutcome): TwinOutcome {
  return { ...outcome, refusal: refusal?.code, detail: describeResult(detail) };
}

export function seenRecord(key: string, record: KvRecord): ShownRecord {
  const { createRevision, modRevision, version, lease } = record;
  const value = text(recordValue(record));
  return { key, value, createRevision, modRevision, version, lease: visibleLease(lease) };
}

export function shownRecord(key: string, record: TwinRecord): ShownRecord {
  return { key, ...record, lease: shownLease(record.lease) };
}

/** Returns the model's records in a span, in byte order. */
export function shownRecords(
  records: ReadonlyMap<string, TwinRecord>,
  span: KeySpan = { key: bytes(""), rangeEnd: bytes("") },
): ShownRecord[] {
  return keysIn(records, span).map((key) => shownRecord(key, records.get(key)!));
}
