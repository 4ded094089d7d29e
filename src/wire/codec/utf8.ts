import { CodecError } from "./codec-error.ts";

/*
 * UTF-8 for the codecs. Lone surrogates and malformed bytes throw instead of becoming U+FFFD. A byte
 * order mark is ordinary text.
 */

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Encodes `text` as UTF-8. Throws `CodecError` for a lone surrogate. */
export function utf8ToBytes(text: string, field = "text"): Uint8Array {
  return encoder.encode(wellFormed(text, field));
}

/** Returns the UTF-8 length of `text` in bytes. Throws `CodecError` for a lone surrogate. */
export function utf8Size(text: string, field: string): number {
  return Buffer.byteLength(wellFormed(text, field));
}

/** Writes text that `utf8Size` has already validated, and returns the end position. */
export function writeUtf8(target: Uint8Array, from: number, text: string): number {
  return from + encoder.encodeInto(text, target.subarray(from)).written;
}

/** Decodes UTF-8 `bytes`. Throws `CodecError` for invalid input. */
export function bytesToUtf8(bytes: Uint8Array, field = "text"): string {
  try {
    return decoder.decode(bytes);
  } catch {
    throw new CodecError(field, "not UTF-8");
  }
}

function wellFormed(text: string, field: string): string {
  if (!text.isWellFormed()) throw new CodecError(field, "lone surrogate");
  return text;
}
