import { type Draft, noBytes } from "./draft.ts";
import { EXCHANGE_STOPS, type ExchangeResult, type TakenEntry } from "./exchange.ts";
import { readText } from "./exchange-decoder.ts";
import {
  bytesFieldSize,
  flagSize,
  writeBytes,
  writeBytesField,
  writeFlag,
  writeHeader,
} from "./fields.ts";
import { copyUnits } from "./key-string.ts";
import type { Reader } from "./reader.ts";
import { delimitedSize, uintFieldSize } from "./wire-type.ts";
import type { Writer } from "./writer.ts";

export function exchangeResultSize(result: ExchangeResult): number {
  const { applied, taken, peeked } = result;
  let size = applied.length === 0 ? 0 : delimitedSize(applied.length);
  for (const entry of taken) size += delimitedSize(takenSize(entry));
  if (peeked !== "") size += delimitedSize(peeked.length);
  const stop = EXCHANGE_STOPS.indexOf(result.stop);
  return size + flagSize(result.isTrimBehind) + uintFieldSize(stop) + uintFieldSize(result.timeMs);
}

export function writeExchangeResult(writer: Writer, result: ExchangeResult): void {
  if (result.applied.length > 0) writeHeader(writer, 0x0a, result.applied.length);
  for (const isApplied of result.applied) writer.byte(Number(isApplied));
  writeFlag(writer, 0x10, result.isTrimBehind);
  for (const entry of result.taken) {
    writeHeader(writer, 0x1a, takenSize(entry));
    writeText(writer, 0x0a, entry.key);
    writeBytesField(writer, 0x12, entry.value);
    for (const value of entry.values) writeBytes(writer, 0x1a, value);
  }
  writer.uint64Field(0x20, EXCHANGE_STOPS.indexOf(result.stop), "ExchangeResult.stop");
  writeText(writer, 0x2a, result.peeked);
  writer.uint64Field(0x30, result.timeMs, "ExchangeResult.time_ms");
}

function takenSize({ key, value, values }: TakenEntry): number {
  let size = (key === "" ? 0 : delimitedSize(key.length)) + bytesFieldSize(value);
  for (const { length } of values) size += delimitedSize(length);
  return size;
}

function writeText(writer: Writer, tag: number, text: string): void {
  if (text === "") return;
  writeHeader(writer, tag, text.length);
  copyUnits(text, text.length, writer.bytes, writer.position);
  writer.position += text.length;
}

/** A field that occurs twice continues `first`, as in any protobuf message. */
export function readExchangeResult(reader: Reader, first: ExchangeResult): ExchangeResult {
  const [applied, taken] = [first.applied as boolean[], first.taken as TakenEntry[]];
  const result: Draft<ExchangeResult> = first;
  let stop = EXCHANGE_STOPS.indexOf(first.stop);
  while (reader.position < reader.limit) {
    const tag = reader.tag("ExchangeResult");
    if (tag === 0x08) applied.push(reader.flag("ExchangeResult.applied"));
    else if (tag === 0x0a) readFlags(reader, applied);
    else if (tag === 0x10) result.isTrimBehind = reader.flag("ExchangeResult.is_trim_behind");
    else if (tag === 0x1a) taken.push(readTaken(reader));
    else if (tag === 0x20) stop = reader.uint32("ExchangeResult.stop");
    else if (tag === 0x2a) result.peeked = readText(reader, "ExchangeResult.peeked");
    else if (tag === 0x30) result.timeMs = reader.uint64("ExchangeResult.time_ms");
    else reader.skipUnknown("ExchangeResult", tag, tag >>> 3 <= 6);
  }
  result.stop = EXCHANGE_STOPS[stop] ?? reader.fail("ExchangeResult.stop", `unknown value ${stop}`);
  return result;
}

function readFlags(reader: Reader, flags: boolean[]): void {
  const outer = reader.enter("ExchangeResult.applied");
  while (reader.position < reader.limit) flags.push(reader.flag("ExchangeResult.applied"));
  reader.leave(outer);
}

function readTaken(reader: Reader): TakenEntry {
  const outer = reader.enter("ExchangeResult.taken");
  const entry = { key: "", value: noBytes, values: [] as Uint8Array[] };
  while (reader.position < reader.limit) {
    const tag = reader.tag("ExchangeResult.Entry");
    if (tag === 0x0a) entry.key = readText(reader, "ExchangeResult.Entry.key");
    else if (tag === 0x12) entry.value = reader.byteField("ExchangeResult.Entry.value");
    else if (tag === 0x1a) entry.values.push(reader.byteField("ExchangeResult.Entry.values"));
    else reader.skipUnknown("ExchangeResult.Entry", tag, tag >>> 3 <= 3);
  }
  reader.leave(outer);
  return entry;
}
