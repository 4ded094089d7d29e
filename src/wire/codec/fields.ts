import { delimitedSize } from "./wire-type.ts";
import type { Writer } from "./writer.ts";

/** Helpers for fields with one-byte tags (1 to 15). As in proto3, empty values are omitted. */

export function bytesFieldSize(bytes: Uint8Array): number {
  return bytes.length === 0 ? 0 : delimitedSize(bytes.length);
}

export function writeBytesField(writer: Writer, tag: number, bytes: Uint8Array): void {
  if (bytes.length > 0) writeBytes(writer, tag, bytes);
}

/** Size of a bytes field with explicit presence: omitted if `undefined`, but written if empty. */
export function optionalBytesSize(bytes: Uint8Array | undefined): number {
  return bytes === undefined ? 0 : delimitedSize(bytes.length);
}

export function writeOptionalBytes(
  writer: Writer,
  tag: number,
  bytes: Uint8Array | undefined,
): void {
  if (bytes !== undefined) writeBytes(writer, tag, bytes);
}

/** Writes the field even if it is empty, as list elements and oneof members require. */
export function writeBytes(writer: Writer, tag: number, bytes: Uint8Array): void {
  writer.tagged(tag, bytes.length);
  writer.raw(bytes);
}

export function flagSize(flag: boolean): number {
  return flag ? 2 : 0;
}

export function writeFlag(writer: Writer, tag: number, flag: boolean): void {
  if (flag) writer.tagged(tag, 1);
}

/** Writes the tag and length of a nested message. The caller writes its `size` bytes next. */
export function writeHeader(writer: Writer, tag: number, size: number): void {
  writer.tagged(tag, size);
}
