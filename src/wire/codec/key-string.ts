import { invariant } from "../../base/invariant.ts";

/**
 * Keys as strings with one character per byte (U+0000 to U+00FF). Maps hash these fastest, they
 * sort in byte order, and V8 stores them in one byte per character.
 */

/** Returns the string whose code units are the bytes of `key` in the range [`from`, `to`). */
export function keyToString(key: Uint8Array, from = 0, to: number = key.length): string {
  if (to - from > piecedMax)
    return Buffer.from(key.buffer, key.byteOffset + from, to - from).toString("latin1");
  // Fixed numbers of arguments, because V8 does not inline a call with an array of them.
  let text = "";
  let i = from;
  for (; i + 16 <= to; i += 16) {
    // biome-ignore format: one argument per line would hide the pattern
    text += String.fromCharCode(
      key[i]!, key[i + 1]!, key[i + 2]!, key[i + 3]!, key[i + 4]!, key[i + 5]!, key[i + 6]!, key[i + 7]!,
      key[i + 8]!, key[i + 9]!, key[i + 10]!, key[i + 11]!, key[i + 12]!, key[i + 13]!, key[i + 14]!, key[i + 15]!,
    );
  }
  if (i + 8 <= to) {
    text += String.fromCharCode(
      key[i]!,
      key[i + 1]!,
      key[i + 2]!,
      key[i + 3]!,
      key[i + 4]!,
      key[i + 5]!,
      key[i + 6]!,
      key[i + 7]!,
    );
    i += 8;
  }
  if (i + 4 <= to) {
    text += String.fromCharCode(key[i]!, key[i + 1]!, key[i + 2]!, key[i + 3]!);
    i += 4;
  }
  if (i + 2 <= to) {
    text += String.fromCharCode(key[i]!, key[i + 1]!);
    i += 2;
  }
  if (i < to) text += String.fromCharCode(key[i]!);
  return text;
}

/** The native call costs as much as the loop does for this many bytes, and most keys are shorter. */
const piecedMax = 48;

/** The inverse of `keyToString`. Returns a new array that the caller owns. */
export function stringToKey(text: string): Uint8Array {
  const key = new Uint8Array(text.length);
  let bits = 0;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    bits |= unit;
    key[i] = unit;
  }
  invariant(bits <= 0xff, "a key string has one byte per character");
  return key;
}

/**
 * Copies the first `length` code units of `text` to `target` at `at`.
 *
 * Keys come as slices, concatenations and flat strings. With that many kinds, V8 would look up
 * `text.charCodeAt` again for every unit, and the loop would take two to three times as long.
 */
export function copyUnits(
  text: string,
  length: number,
  target: Uint8Array | Uint16Array,
  at: number,
): void {
  for (let i = 0, end = length | 0; i < end; i++) target[at + i] = charCodeAt.call(text, i);
}

const { charCodeAt } = String.prototype;
