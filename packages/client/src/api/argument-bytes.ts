import { EngineError } from "@d-engine/core";
import type { Bytes } from "./client-types.js";
import { toBytes } from "./to-bytes.js";

const encoder = new TextEncoder();
const loneSurrogate = /\p{Surrogate}/u;

/**
 * Turns arguments into bytes without an array for each: a string is encoded into memory that the
 * next call overwrites, which costs a tenth of an array of its own.
 * @internal
 */
export class ArgumentBytes {
  readonly #scratch = new Uint8Array(scratchBytes);

  /**
   * The bytes of `value`, valid until the next call. Throws `INVALID_REQUEST`, naming `name`, for
   * what is neither a string nor a byte array, and for a string with a lone surrogate.
   */
  of(value: Bytes, name: string): Uint8Array {
    // UTF-8 has at most three bytes for each UTF-16 unit.
    if (typeof value !== "string" || value.length * 3 > scratchBytes) return toBytes(value, name);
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
 * One for each argument of an operation, for all clients: none of them holds on to it beyond the
 * call in which it asked.
 * @internal
 */
export const keyArgument = new ArgumentBytes();
export const valueArgument = new ArgumentBytes();
export const expectedArgument = new ArgumentBytes();
