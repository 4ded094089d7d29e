import { encodePut } from "../../../../wire/codec/put-command.ts";
import { Slab } from "../../../../wire/codec/slab.ts";
import { encodeCompareAndSwap } from "../../../../wire/codec/write-command-encoder.ts";

const slab = new Slab();

export function utf8(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text));
}

export function text(bytes: Uint8Array | undefined): string | undefined {
  return bytes === undefined ? undefined : Buffer.from(bytes).toString();
}

/** Encodes a command that sets `key` to `value`. */
export function put(key: string, value: string): Uint8Array {
  return encodePut(slab, utf8(key), utf8(value));
}

/** Encodes a command that sets `key` to `value` if the key does not exist. */
export function create(key: string, value: string): Uint8Array {
  return encodeCompareAndSwap(slab, utf8(key), undefined, utf8(value));
}
