import { EngineError } from "../../base/errors.ts";
import type { Bytes } from "./client-types.ts";

const encoder = new TextEncoder();
// Throw on invalid UTF-8 instead of substituting characters, and keep the byte order mark so that
// values round-trip exactly.
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const loneSurrogate = /\p{Surrogate}/u;

/**
 * Encodes a string as UTF-8, or returns a byte array without copying it. `name` identifies the
 * argument in error messages.
 *
 * Throws `INVALID_REQUEST` for any other type, and for a string with a lone surrogate. UTF-8 cannot
 * encode lone surrogates, so two different keys would otherwise silently collide.
 * @internal
 */
export function toBytes(value: Bytes, name: string): Uint8Array {
  if (value instanceof Uint8Array) return value;
  if (typeof value !== "string") {
    throw new EngineError(
      "INVALID_REQUEST",
      `${name} must be a string or a Uint8Array, got ${value === null ? "null" : typeof value}`,
    );
  }
  const bytes = encoder.encode(value);
  // Equal byte and string lengths mean pure ASCII, which cannot contain surrogates.
  if (bytes.length !== value.length && loneSurrogate.test(value)) {
    throw new EngineError(
      "INVALID_REQUEST",
      `${name} has a lone surrogate, which UTF-8 cannot encode; pass its bytes as a Uint8Array`,
    );
  }
  return bytes;
}

/**
 * Decodes UTF-8 strictly. Throws `INVALID_RESPONSE` (outcome `rejected`: nothing was written)
 * when the bytes are not UTF-8; `get` returns such a value as bytes.
 * @internal
 */
export function toText(bytes: Uint8Array, name: string): string {
  try {
    return decoder.decode(bytes);
  } catch (cause) {
    throw new EngineError(
      "INVALID_RESPONSE",
      `${name} (${bytes.length} bytes) is not UTF-8 text; read it as bytes with get`,
      { cause, outcome: "rejected" },
    );
  }
}
