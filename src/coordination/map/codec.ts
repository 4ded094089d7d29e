import { EngineError } from "../../base/errors.ts";
import type { Bytes } from "../../client/api/client-types.ts";

/** Converts values to and from bytes. */
export interface Codec {
  /** Encodes a value. Throws if the value cannot be represented. */
  encode(value: unknown): Bytes;
  /** Decodes bytes, or throws if they are malformed. The result is passed to `check`. */
  decode(bytes: Uint8Array): unknown;
}

/**
 * Validates a decoded value and returns it as a `T`, or throws. Pass zod's `schema.parse`,
 * valibot's `v.parser(schema)`, your own function, or an object with a `parse` method.
 */
export type Check<T> = ((value: unknown) => T) | Parser<T>;

/** A schema from zod or a similar library. */
export interface Parser<T> {
  /** Returns the validated value, or throws if it is invalid. */
  parse(value: unknown): T;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Stores values as JSON. `undefined`, unlike `null`, is stored as zero bytes. */
export const jsonCodec: Codec = Object.freeze({
  encode(value: unknown): Uint8Array {
    if (value === undefined) return new Uint8Array(0);
    const text = JSON.stringify(value) as string | undefined;
    if (text !== undefined) return encoder.encode(text);
    throw new EngineError("INVALID_REQUEST", `a ${typeof value} cannot be stored as JSON`);
  },
  decode(bytes: Uint8Array): unknown {
    return bytes.length === 0 ? undefined : JSON.parse(decoder.decode(bytes));
  },
});

/** Returns the result of `check`, or the unchanged value if there is no check. */
export function checked<T>(check: Check<T> | undefined, value: unknown): T {
  if (check === undefined) return value as T;
  return typeof check === "function" ? check(value) : check.parse(value);
}
