import type { SnapshotRecord } from "../../raft/ports/state-machine.ts";
import { CodecError } from "./codec-error.ts";
import { Reader } from "./reader.ts";
import { refuseUnknownField } from "./unknown-field.ts";
import { delimitedSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

/** Records are `d_engine.common.SnapshotEntry` messages in the snapshot's repeated field 2. */

export const snapshotRecordTag = 0x12;

const keyTag = 0x0a;
const valueTag = 0x12;

/**
 * Encodes records into one array, ready to append to a snapshot file.
 *
 * @throws CodecError for an empty key, since every key starts with its namespace
 */
export function encodeSnapshotRecords(records: readonly SnapshotRecord[]): Uint8Array {
  let total = 0;
  for (const record of records) total += delimitedSize(recordSize(record));
  const writer = new Writer(new Uint8Array(total));
  for (const record of records) {
    writer.byte(snapshotRecordTag);
    writer.varint(recordSize(record));
    writer.byte(keyTag);
    writer.varint(record.key.length);
    writer.raw(record.key);
    if (record.value.length === 0) continue;
    writer.byte(valueTag);
    writer.varint(record.value.length);
    writer.raw(record.value);
  }
  return writer.finish();
}

function recordSize({ key, value }: SnapshotRecord): number {
  if (key.length === 0)
    throw new CodecError("SnapshotEntry.key", "empty key: a namespace prefix is required");
  return delimitedSize(key.length) + (value.length === 0 ? 0 : delimitedSize(value.length));
}

/** Decodes all of `bytes` as a `SnapshotEntry`. `origin` is their offset in the file. */
export function decodeSnapshotRecord(bytes: Uint8Array, origin: number): SnapshotRecord {
  const reader = new Reader(bytes, undefined, origin);
  let key: Uint8Array = noBytes;
  let value: Uint8Array = noBytes;
  while (reader.hasMore()) {
    const tag = reader.tag("SnapshotEntry");
    if (tag === keyTag) key = reader.byteField("SnapshotEntry.key");
    else if (tag === valueTag) value = reader.byteField("SnapshotEntry.value");
    else refuseUnknownField(reader, "SnapshotEntry", tag, tag >>> 3 <= 2);
  }
  if (key.length === 0)
    reader.fail("SnapshotEntry.key", "empty key: a namespace prefix is required");
  return { key, value };
}

const noBytes = new Uint8Array(0);
