import type { LogId, LogIndex, Term } from "../../base/ids.ts";
import type { Reader } from "./reader.ts";
import { refuseUnknownField } from "./unknown-field.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import type { Writer } from "./writer.ts";

/** Size of a `d_engine.common.LogId` field in a stored message, where even (0, 0) is written. */

export function logIdFieldSize(logId: LogId): number {
  return delimitedSize(logIdSize(logId));
}

/** Writes exactly `logIdFieldSize(logId)` bytes. The caller must have reserved the space. */
export function writeLogIdField(writer: Writer, tag: number, logId: LogId, field: string): void {
  writer.byte(tag);
  writer.varint(logIdSize(logId));
  writer.uint64Field(termTag, logId.term, `${field}.term`);
  writer.uint64Field(indexTag, logId.index, `${field}.index`);
}

/** Reads the field and merges it into `before`, as protobuf does when a message occurs twice. */
export function readLogIdField(reader: Reader, before: LogId, field: string): LogId {
  let { term, index } = before;
  const outer = reader.enter(field);
  while (reader.hasMore()) {
    const tag = reader.tag("LogId");
    if (tag === termTag) term = reader.uint64(`${field}.term`) as Term;
    else if (tag === indexTag) index = reader.uint64(`${field}.index`) as LogIndex;
    else refuseUnknownField(reader, "LogId", tag, tag >>> 3 <= 2);
  }
  reader.leave(outer);
  return { term, index };
}

const termTag = 0x08;
const indexTag = 0x10;

function logIdSize({ term, index }: LogId): number {
  return uintFieldSize(term) + uintFieldSize(index);
}
