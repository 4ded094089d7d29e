import { aliasSize, writeAlias } from "../../../wire/codec/alias.ts";
import type { Reader } from "../../../wire/codec/reader.ts";
import { refuseUnknownField } from "../../../wire/codec/unknown-field.ts";
import { varintSize } from "../../../wire/codec/wire-type.ts";
import { Writer } from "../../../wire/codec/writer.ts";
import type { LeaseClock } from "./lease-table.ts";

/** Encodes lease records in snapshots as `d_engine.kv.v1` messages. */

/** A `LeaseRecord`. The ID is in the record's key. */
export interface StoredLease {
  readonly ttlMs: number;
  readonly deadlineMs: number;
  readonly session: boolean;
  readonly alias?: bigint;
  readonly keysMax?: number;
  readonly wallClock?: true;
}

const firstTag = 0x08;
const secondTag = 0x10;
const thirdTag = 0x18;
const aliasTag = 0x21;
const keysMaxTag = 0x28;
const wallClockTag = 0x30;
const endedAliasTag = 0x09;

/** Encodes a `LeaseState`. The result is empty if both fields are 0. */
export function encodeLeaseState({ nowMs, ownLeases }: LeaseClock): Uint8Array {
  const writer = new Writer(new Uint8Array(numberSize(nowMs) + numberSize(ownLeases)));
  writer.uint64Field(firstTag, nowMs, "LeaseState.now_ms");
  writer.uint64Field(secondTag, ownLeases, "LeaseState.own_leases");
  return writer.finish();
}

/** @throws CodecError, EngineError `VERSION_MISMATCH` */
export function readLeaseState(reader: Reader): LeaseClock {
  let nowMs = 0;
  let ownLeases = 0;
  while (reader.hasMore()) {
    const tag = reader.tag("LeaseState");
    if (tag === firstTag) nowMs = reader.uint64("LeaseState.now_ms");
    else if (tag === secondTag) ownLeases = reader.uint64("LeaseState.own_leases");
    else refuseUnknownField(reader, "LeaseState", tag, tag >>> 3 <= 2);
  }
  return { nowMs, ownLeases };
}

/** Encodes a `LeaseRecord`. */
export function encodeLease(lease: StoredLease): Uint8Array {
  const { ttlMs, deadlineMs, session, alias, keysMax = 0, wallClock } = lease;
  const size = numberSize(ttlMs) + numberSize(deadlineMs) + (session ? 2 : 0) + (wallClock ? 2 : 0);
  const writer = new Writer(new Uint8Array(size + aliasSize(alias) + numberSize(keysMax)));
  writer.uint64Field(firstTag, ttlMs, "LeaseRecord.ttl_ms");
  writer.uint64Field(secondTag, deadlineMs, "LeaseRecord.deadline_ms");
  writer.uint64Field(thirdTag, session ? 1 : 0, "LeaseRecord.session");
  writeAlias(writer, aliasTag, alias);
  writer.uint64Field(keysMaxTag, keysMax, "LeaseRecord.keys_max");
  writer.uint64Field(wallClockTag, wallClock ? 1 : 0, "LeaseRecord.wall_clock");
  return writer.finish();
}

/** @throws CodecError, EngineError `VERSION_MISMATCH` */
export function readLease(reader: Reader): StoredLease {
  let ttlMs = 0;
  let deadlineMs = 0;
  let session = false;
  let alias = 0n;
  let keysMax = 0;
  let wallClock = false;
  while (reader.hasMore()) {
    const tag = reader.tag("LeaseRecord");
    if (tag === firstTag) ttlMs = reader.uint64("LeaseRecord.ttl_ms");
    else if (tag === secondTag) deadlineMs = reader.uint64("LeaseRecord.deadline_ms");
    else if (tag === thirdTag) session = reader.uint64("LeaseRecord.session") !== 0;
    else if (tag === aliasTag) alias = reader.signed64("LeaseRecord.alias");
    else if (tag === keysMaxTag) keysMax = reader.uint64("LeaseRecord.keys_max");
    else if (tag === wallClockTag) wallClock = reader.uint64("LeaseRecord.wall_clock") !== 0;
    else refuseUnknownField(reader, "LeaseRecord", tag, tag >>> 3 <= 6);
  }
  const others = { ...(alias !== 0n && { alias }), ...(keysMax !== 0 && { keysMax }) };
  return { ttlMs, deadlineMs, session, ...others, ...(wallClock && { wallClock }) };
}

/** Encodes an `EndedLease`. */
export function encodeEndedLease(alias: bigint): Uint8Array {
  const writer = new Writer(new Uint8Array(aliasSize(alias)));
  writeAlias(writer, endedAliasTag, alias);
  return writer.finish();
}

/** @throws CodecError, EngineError `VERSION_MISMATCH` */
export function readEndedLease(reader: Reader): bigint {
  let alias = 0n;
  while (reader.hasMore()) {
    const tag = reader.tag("EndedLease");
    if (tag === endedAliasTag) alias = reader.signed64("EndedLease.alias");
    else refuseUnknownField(reader, "EndedLease", tag, tag >>> 3 === 1);
  }
  return alias;
}

function numberSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value);
}
