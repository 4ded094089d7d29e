import { getUint32, putUint32 } from "../../../base/little-endian.ts";

export { getUint32, putUint32 };

/** Writes a varint of up to 53 bits, and returns the offset after it. */
export function putVarint(bytes: Uint8Array, offset: number, value: number): number {
  let at = offset;
  let rest = value;
  for (; rest > 0x7fff_ffff; rest = Math.floor(rest / 0x80)) bytes[at++] = (rest % 0x80) | 0x80;
  for (; rest > 0x7f; rest >>>= 7) bytes[at++] = (rest & 0x7f) | 0x80;
  bytes[at] = rest;
  return at + 1;
}

/** Writes a little-endian number of 40 bits. */
export function putUint40(bytes: Uint8Array, at: number, value: number): void {
  putUint32(bytes, at, value);
  bytes[at + 4] = value / 2 ** 32;
}

export function getUint40(bytes: Uint8Array, at: number): number {
  const high = bytes[at + 4]!;
  return high === 0 ? getUint32(bytes, at) : getUint32(bytes, at) + high * 2 ** 32;
}

/** Copies the slice [`from`, `to`) of `source`, and returns the offset after the copy. */
export function copyBytes(
  source: Uint8Array,
  from: number,
  to: number,
  target: Uint8Array,
  at: number,
): number {
  const length = to - from;
  if (length > loopBytesMax) target.set(source.subarray(from, to), at);
  else for (let i = 0; i < length; i++) target[at + i] = source[from + i]!;
  return at + length;
}

/** Up to this length, a loop is faster than creating a view for `set`. */
const loopBytesMax = 40;

/** The length of a `numberKey`. */
export const NUMBER_KEY_BYTES = 7;

/** Returns a key, or the start of one, that sorts like `value`, which is a safe integer. */
export function numberKey(value: number): string {
  const high = Math.floor(value / 2 ** 32);
  // biome-ignore format: one argument per line would hide the pattern
  return String.fromCharCode(
    high >>> 16, (high >>> 8) & 0xff, high & 0xff,
    value >>> 24, (value >>> 16) & 0xff, (value >>> 8) & 0xff, value & 0xff,
  );
}

/** Reads a `numberKey`. */
export function numberAt(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let i = 0; i < NUMBER_KEY_BYTES; i++) value = value * 0x100 + bytes[at + i]!;
  return value;
}

export const NO_BYTES = new Uint8Array(0);
