import type { Writer } from "@d-engine/codec";
import { type KvRecord, recordValue } from "@d-engine/kv";
import {
  beginNested,
  leaseSize,
  nestedSize,
  numberSize,
  writeLease,
  writeNumber,
} from "../wire/key-values.js";

/**
 * A stored record to be encoded as `KeyValue` directly, which is cheaper than building a response
 * pair first.
 */

export interface NamedRecord extends KvRecord {
  /** The lease ID that etcd clients use, if it differs from the native ID. */
  readonly leaseAlias?: bigint;
}

export function keyValueSize(key: string, record: NamedRecord): number {
  const valueBytes = record.to - record.from;
  return (
    nestedSize(key.length) +
    numberSize(record.createRevision) +
    numberSize(record.modRevision) +
    numberSize(record.version) +
    (valueBytes === 0 ? 0 : nestedSize(valueBytes)) +
    leaseSize(record)
  );
}

export function writeKeyValue(writer: Writer, key: string, record: NamedRecord): void {
  beginNested(writer, 0x0a, key.length);
  for (let i = 0; i < key.length; i++) writer.byte(key.charCodeAt(i));
  writeNumber(writer, 0x10, record.createRevision);
  writeNumber(writer, 0x18, record.modRevision);
  writeNumber(writer, 0x20, record.version);
  if (record.to > record.from) {
    beginNested(writer, 0x2a, record.to - record.from);
    writer.raw(recordValue(record));
  }
  writeLease(writer, record);
}
