/**
 * Helpers that write fields directly into an array and return the next offset. They run for every
 * acknowledged write, where creating a `Writer` would cost more than the encoding itself.
 */

/** Writes the tag and length of a `size`-byte message at the start of `target`. */
export function putHeader(target: Uint8Array, tag: number, size: number): number {
  target[0] = tag;
  return putVarint(target, 1, size);
}

/** Writes a bytes field with implicit presence, omitting it if empty. */
export function putBytesField(
  target: Uint8Array,
  at: number,
  tag: number,
  bytes: Uint8Array,
): number {
  return bytes.length === 0 ? at : putBytes(target, at, tag, bytes);
}

export function putBytes(target: Uint8Array, at: number, tag: number, bytes: Uint8Array): number {
  target[at] = tag;
  const start = putVarint(target, at + 1, bytes.length);
  const length = bytes.length;
  if (length > copyByHandMax) {
    target.set(bytes, start);
  } else {
    for (let i = 0; i < length; i++) target[start + i] = bytes[i]!;
  }
  return start + length;
}

/** Up to this length, a copy loop beats the fixed cost of calling `set`. */
const copyByHandMax = 24;

export function putVarint(target: Uint8Array, from: number, value: number): number {
  let at = from;
  let rest = value;
  while (rest > 0x7fff_ffff) {
    // Bitwise operators would truncate the value to 32 bits.
    target[at++] = (rest % 0x80) | 0x80;
    rest = Math.floor(rest / 0x80);
  }
  while (rest > 0x7f) {
    target[at++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[at++] = rest;
  return at;
}
