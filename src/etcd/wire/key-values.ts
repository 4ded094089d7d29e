import { varintSize } from "../../wire/codec/wire-type.ts";
import type { Writer } from "../../wire/codec/writer.ts";
import type { EtcdPair } from "./etcd-pair.ts";

/** Encoded size of a number field. All of these encoders omit zero and empty fields. */

export function numberSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value);
}

/** `value` must be an integer from 0 to 2^53 - 1, and the tag must fit in one byte. */
export function writeNumber(writer: Writer, tag: number, value: number): void {
  if (value === 0) return;
  writer.byte(tag);
  writer.varint(value);
}

/** Varint size of an unsigned 64-bit number. */
export function bigSize(value: bigint): number {
  let size = 1;
  for (let rest = value >> 7n; rest > 0n; rest >>= 7n) size++;
  return size;
}

export function writeBig(writer: Writer, value: bigint): void {
  let rest = value;
  for (; rest > 0x7fn; rest >>= 7n) writer.byte(Number(rest & 0x7fn) | 0x80);
  writer.byte(Number(rest));
}

export function flagSize(flag: boolean): number {
  return flag ? 2 : 0;
}

export function writeFlag(writer: Writer, tag: number, flag: boolean): void {
  if (flag) writeNumber(writer, tag, 1);
}

/** Encoded size of a nested message of `size` bytes, including its tag and length. */
export function nestedSize(size: number): number {
  return 1 + varintSize(size) + size;
}

/** Writes a nested message's tag and length. The caller writes its body next. */
export function beginNested(writer: Writer, tag: number, size: number): void {
  writer.byte(tag);
  writer.varint(size);
}

export function pairSize(pair: EtcdPair): number {
  return (
    bytesSize(pair.key) +
    numberSize(pair.createRevision) +
    numberSize(pair.modRevision) +
    numberSize(pair.version) +
    bytesSize(pair.stored ?? pair.value) +
    leaseSize(pair)
  );
}

export function writePair(writer: Writer, pair: EtcdPair): void {
  writeBytes(writer, 0x0a, pair.key);
  writeNumber(writer, 0x10, pair.createRevision);
  writeNumber(writer, 0x18, pair.modRevision);
  writeNumber(writer, 0x20, pair.version);
  writeBytes(writer, 0x2a, pair.stored?.read() ?? pair.value);
  writeLease(writer, pair);
}

/** A pair's lease ID and alias. */
export type NamedLease = Pick<EtcdPair, "lease" | "leaseAlias">;

export function leaseSize({ lease, leaseAlias }: NamedLease): number {
  if (leaseAlias === undefined) return numberSize(lease);
  return 1 + bigSize(BigInt.asUintN(64, leaseAlias));
}

export function writeLease(writer: Writer, { lease, leaseAlias }: NamedLease): void {
  if (leaseAlias === undefined) return writeNumber(writer, 0x30, lease);
  writer.byte(0x30);
  writeBig(writer, BigInt.asUintN(64, leaseAlias));
}

/** Encoded size of key-value pairs as a repeated field. */
export function pairsSize(pairs: readonly EtcdPair[]): number {
  let size = 0;
  for (const pair of pairs) size += nestedSize(pairSize(pair));
  return size;
}

export function writePairs(writer: Writer, tag: number, pairs: readonly EtcdPair[]): void {
  for (const pair of pairs) {
    beginNested(writer, tag, pairSize(pair));
    writePair(writer, pair);
  }
}

function bytesSize(bytes: { readonly length: number }): number {
  return bytes.length === 0 ? 0 : nestedSize(bytes.length);
}

function writeBytes(writer: Writer, tag: number, bytes: Uint8Array): void {
  if (bytes.length === 0) return;
  beginNested(writer, tag, bytes.length);
  writer.raw(bytes);
}
