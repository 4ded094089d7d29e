import { putBytes, putBytesField, putHeader } from "./direct-fields.ts";
import { bytesFieldSize } from "./fields.ts";
import { encodePutCommand } from "./put-command.ts";
import type { Slab } from "./slab.ts";
import { delimitedSize } from "./wire-type.ts";
import type { WriteCommand } from "./write-command.ts";
import { appendStamp, encodeKvWrite, withIdentity, withSession } from "./write-marks.ts";
import { compareAndSwapTag, deleteTag } from "./write-tags.ts";

/**
 * Encoders for `d_engine.client.WriteCommand`, except for puts. Each copies its arguments into a
 * slab and returns the encoded command.
 */

export function encodeDelete(slab: Slab, key: Uint8Array): Uint8Array {
  const size = bytesFieldSize(key);
  const target = slab.take(delimitedSize(size));
  putBytesField(target, putHeader(target, deleteTag, size), 0x0a, key);
  return target;
}

/**
 * An `undefined` `expected` requires the key to be missing; an empty one matches an empty value.
 */
export function encodeCompareAndSwap(
  slab: Slab,
  key: Uint8Array,
  expected: Uint8Array | undefined,
  value: Uint8Array,
): Uint8Array {
  const expectedSize = expected === undefined ? 0 : delimitedSize(expected.length);
  const size = bytesFieldSize(key) + expectedSize + bytesFieldSize(value);
  const target = slab.take(delimitedSize(size));
  let at = putHeader(target, compareAndSwapTag, size);
  at = putBytesField(target, at, 0x0a, key);
  if (expected !== undefined) at = putBytes(target, at, 0x12, expected);
  putBytesField(target, at, 0x1a, value);
  return target;
}

/** Encodes a command of any kind, followed by its session mark, identity and timestamp. */
export function encodeWriteCommand(slab: Slab, command: WriteCommand): Uint8Array {
  const { stampMs, mark, identity } = command;
  let encoded = encodeOperation(slab, command);
  if (mark !== undefined) encoded = withSession(slab, encoded, mark);
  if (identity !== undefined) encoded = withIdentity(slab, encoded, identity);
  return stampMs === undefined ? encoded : appendStamp(slab, encoded, stampMs);
}

function encodeOperation(slab: Slab, command: WriteCommand): Uint8Array {
  switch (command.kind) {
    case "put":
      return encodePutCommand(slab, command);
    case "delete":
      return encodeDelete(slab, command.key);
    case "compareAndSwap":
      return encodeCompareAndSwap(slab, command.key, command.expected, command.value);
    default:
      return encodeKvWrite(slab, command);
  }
}
