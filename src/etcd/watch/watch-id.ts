import type { Writer } from "../../wire/codec/writer.ts";
import { bigSize, numberSize, writeBig, writeNumber } from "../wire/key-values.ts";

/**
 * A client may choose any 64-bit ID for a watch. The usual ones, from 0 to 2^53 - 1, are numbers,
 * which are faster to encode.
 */
export type WatchId = number | bigint;

export function watchIdOf(id: bigint): WatchId {
  return id >= 0n && id <= Number.MAX_SAFE_INTEGER ? Number(id) : id;
}

/** The encoded size of the field, including its tag. */
export function watchIdSize(id: WatchId): number {
  return typeof id === "number" ? numberSize(id) : 1 + bigSize(BigInt.asUintN(64, id));
}

export function writeWatchId(writer: Writer, tag: number, id: WatchId): void {
  if (typeof id === "number") return writeNumber(writer, tag, id);
  writer.byte(tag);
  writeBig(writer, BigInt.asUintN(64, id));
}
