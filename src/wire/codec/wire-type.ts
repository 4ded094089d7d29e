/**
 * The parts of the protobuf wire format that the codecs need. Every field starts with a tag, the
 * varint `fieldNumber << 3 | wireType`. A varint has at most 10 bytes of 7 bits each, lowest first,
 * with the high bit set on all but the last.
 */
export const VARINT = 0;
export const FIXED64 = 1;
export const LENGTH_DELIMITED = 2;
export const START_GROUP = 3;
export const END_GROUP = 4;
export const FIXED32 = 5;

export const varintBytesMax = 10;
export const uint32Max = 0xffff_ffff;

/** Maximum nesting depth of messages and groups, matching the generated code. */
export const depthMax = 100;

/** Size in bytes of `value` as a varint, for integers from 0 to 2^53 - 1. */
export function varintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x20_0000) return 3;
  if (value < 0x1000_0000) return 4;
  if (value < 0x8_0000_0000) return 5;
  if (value < 0x400_0000_0000) return 6;
  if (value < 0x2_0000_0000_0000) return 7;
  return 8;
}

/** Size of an integer field with a one-byte tag (field numbers 1 to 15). Zero is omitted. */
export function uintFieldSize(value: number): number {
  if (value < 0x80) return value === 0 ? 0 : 2;
  return 1 + varintSize(value);
}

/** Size of a length-delimited field with a one-byte tag, which is written even if empty. */
export function delimitedSize(length: number): number {
  return (length < 0x80 ? 2 : 1 + varintSize(length)) + length;
}
