import { EngineError } from "../../base/errors.ts";
import { Slab } from "../../wire/codec/slab.ts";
import type { Bytes } from "./client-types.ts";
import { toBytes } from "./to-bytes.ts";

const encoder = new TextEncoder();
const loneSurrogate = /\p{Surrogate}/u;

/**
 * Converts arguments to bytes without allocating. Strings are encoded into a reusable buffer, which
 * is about ten times cheaper than a new array.
 * @internal
 */
export class ArgumentBytes {
  readonly #scratch = new Uint8Array(scratchBytes);

  /**
   * Returns the bytes of `value`, valid until the next call. Throws `INVALID_REQUEST` if `value` is
   * not a string or byte array, or contains a lone surrogate.
   */
  of(value: Bytes, name: string): Uint8Array {
    // UTF-8 needs at most three bytes per UTF-16 code unit.
    if (typeof value !== "string" || value.length * 3 > scratchBytes) return toBytes(value, name);
    if (value.length <= copyByHandMax && copyAscii(value, this.#scratch))
      return this.#scratch.subarray(0, value.length);
    const { written } = encoder.encodeInto(value, this.#scratch);
    if (written !== value.length && loneSurrogate.test(value)) {
      throw new EngineError(
        "INVALID_REQUEST",
        `${name} has a lone surrogate, which UTF-8 cannot encode; pass its bytes as a Uint8Array`,
      );
    }
    return this.#scratch.subarray(0, written);
  }
}

const scratchBytes = 16 * 1024;

/**
 * One reusable buffer per argument, shared by all clients. Callers must not keep the bytes after
 * their call returns.
 * @internal
 */
export const keyArgument = new ArgumentBytes();
export const valueArgument = new ArgumentBytes();
export const expectedArgument = new ArgumentBytes();

const briefCopies = new Slab();

/**
 * Copies an argument that is needed only until its call ends. The copy is cheap, but retains a few
 * KiB of memory. Throws like `ArgumentBytes.of`.
 */
export function briefCopy(value: Bytes, name: string): Uint8Array {
  if (typeof value !== "string") return briefCopies.copy(toBytes(value, name));
  const bytes = briefCopies.take(value.length);
  return copyAscii(value, bytes) ? bytes : toBytes(value, name);
}

/** Up to this length, a loop beats the fixed cost of calling `encodeInto`. */
const copyByHandMax = 48;

/** Returns whether `text` is ASCII, and so has been copied into `bytes`. A long `text` must fit exactly. */
function copyAscii(text: string, bytes: Uint8Array): boolean {
  if (text.length > copyByHandMax) return encoder.encodeInto(text, bytes).read === text.length;
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit >= 0x80) return false;
    bytes[at] = unit;
  }
  return true;
}
