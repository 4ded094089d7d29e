import type { Slab } from "./slab.ts";
import { varintSize } from "./wire-type.ts";
import { Writer } from "./writer.ts";

/** The result of a successful `HandleClientWrite` call. `detail` is already encoded. */
export interface WriteSuccess {
  readonly succeeded: boolean;
  readonly revision: number;
  readonly existed: boolean;
  readonly detail: Uint8Array | undefined;
}

/** Encodes a `d_engine.client.ClientResponse` with a `write_result` into `slab`. */
export function encodeWriteSuccess(slab: Slab, success: WriteSuccess): Uint8Array {
  const { succeeded, revision, existed, detail = noBytes } = success;
  const size =
    (succeeded ? 2 : 0) +
    (revision === 0 ? 0 : 2 + varintSize(revision)) +
    (existed ? 3 : 0) +
    bytesSize(detailTag, detail);
  const writer = nested(slab, 0x12, size);
  writer.uint64Field(0x08, Number(succeeded), "WriteResult.succeeded");
  writer.longTagUint64Field(100 << 3, revision, "WriteResult.revision");
  writer.longTagUint64Field(101 << 3, Number(existed), "WriteResult.existed");
  writeBytes(writer, detailTag, detail);
  return writer.finish();
}

/** Encodes a `ClientResponse` with `read_data` into `slab`, omitting keys without a value. */
export function encodeReadSuccess(
  slab: Slab,
  keys: readonly Uint8Array[],
  values: readonly (Uint8Array | undefined)[],
): Uint8Array {
  let size = 0;
  keys.forEach((key, at) => {
    const value = values[at];
    if (value !== undefined) size += nestedSize(resultSize(key, value));
  });
  const writer = nested(slab, 0x1a, size);
  keys.forEach((key, at) => {
    const value = values[at];
    if (value === undefined) return;
    writer.byte(0x0a);
    writer.varint(resultSize(key, value));
    writeBytes(writer, 0x0a, key);
    writeBytes(writer, 0x12, value);
  });
  return writer.finish();
}

const detailTag = (102 << 3) | 2;
const noBytes = new Uint8Array(0);

/** Allocates a nested message of `size` bytes and returns a writer for its body. */
function nested(slab: Slab, tag: number, size: number): Writer {
  const writer = new Writer(slab.take(nestedSize(size)));
  writer.byte(tag);
  writer.varint(size);
  return writer;
}

function nestedSize(size: number): number {
  return 1 + varintSize(size) + size;
}

function resultSize(key: Uint8Array, value: Uint8Array): number {
  return bytesSize(0x0a, key) + bytesSize(0x12, value);
}

function bytesSize(tag: number, { length }: Uint8Array): number {
  return length === 0 ? 0 : varintSize(tag) + varintSize(length) + length;
}

function writeBytes(writer: Writer, tag: number, bytes: Uint8Array): void {
  if (bytes.length === 0) return;
  writer.varint(tag);
  writer.varint(bytes.length);
  writer.raw(bytes);
}
