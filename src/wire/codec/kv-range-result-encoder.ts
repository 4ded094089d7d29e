import { bytesFieldSize, flagSize, writeBytesField, writeFlag } from "./fields.ts";
import type { KvPair, RangeResult } from "./kv-command.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import type { Writer } from "./writer.ts";

/**
 * Encoded size of a `d_engine.kv.v1.RangeResult`, used in query responses and transaction results.
 */

export function rangeResultSize(range: RangeResult): number {
  let size = uintFieldSize(range.count) + flagSize(range.more) + uintFieldSize(range.revision);
  for (const pair of range.entries) size += kvPairSize(pair);
  return size;
}

/** The number of bytes that one key adds to a range result. */
export function kvPairSize(pair: KvPair): number {
  return delimitedSize(pairSize(pair));
}

export function writeRangeResult(writer: Writer, range: RangeResult): void {
  for (const pair of range.entries) {
    const item = writer.open(0x0a);
    writePair(writer, pair);
    writer.close(item);
  }
  writer.uint64Field(0x10, range.count, "RangeResult.count");
  writeFlag(writer, 0x18, range.more);
  writer.uint64Field(0x20, range.revision, "RangeResult.revision");
}

/** Exact encoded size of `d_engine.kv.v1.KeyValue`. */
export function pairSize(pair: KvPair): number {
  return (
    bytesFieldSize(pair.key) +
    bytesFieldSize(pair.value) +
    uintFieldSize(pair.createRevision) +
    uintFieldSize(pair.modRevision) +
    uintFieldSize(pair.version) +
    uintFieldSize(pair.lease)
  );
}

/** Writes exactly `pairSize(pair)` bytes. The caller must have reserved the space. */
export function writePair(writer: Writer, pair: KvPair): void {
  writeBytesField(writer, 0x0a, pair.key);
  writeBytesField(writer, 0x12, pair.value);
  writer.uint64Field(0x18, pair.createRevision, "KeyValue.create_revision");
  writer.uint64Field(0x20, pair.modRevision, "KeyValue.mod_revision");
  writer.uint64Field(0x28, pair.version, "KeyValue.version");
  writer.uint64Field(0x30, pair.lease, "KeyValue.lease");
}
