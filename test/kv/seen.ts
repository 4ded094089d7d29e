/** Brings the state machine and the simulator's reference model into one format. */

import { keysIn } from "../../src/simulator/twin/twin-range.ts";
import {
  describeResult,
  shownLease,
  type TwinOutcome,
  type TwinRecord,
} from "../../src/simulator/twin/twin-record.ts";
import { visibleLease } from "../../src/store/kv/leases/lease.ts";
import { type KvRecord, recordValue } from "../../src/store/kv/records/record.ts";
import type { WriteOutcome } from "../../src/store/kv/write-outcome.ts";
import type { KeySpan } from "../../src/wire/codec/kv-command.ts";
import { bytes, text } from "./commands.ts";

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
