import type { Bytes } from "../../client/api/client-types.ts";

/** Bytes as a string with one character for each. It compares in byte order, and can be a map's key. */
export type Binary = string;

/** Returns the given bytes, or the UTF-8 of a text. */
export function binaryOf(value: string | Uint8Array): Binary {
  if (typeof value === "string")
    return isAscii(value) ? value : Buffer.from(value).toString("latin1");
  return Buffer.from(value.buffer, value.byteOffset, value.length).toString("latin1");
}

export function bufferOf(binary: Binary): Buffer {
  return Buffer.from(binary, "latin1");
}

/** Decodes UTF-8. */
export function textOf(binary: Binary): string {
  return isAscii(binary) ? binary : bufferOf(binary).toString();
}

/** Returns a key or value for the client, without a copy if possible. */
export function bytesOf(binary: Binary): Bytes {
  return isAscii(binary) ? binary : bufferOf(binary);
}

function isAscii(text: string): boolean {
  return Buffer.byteLength(text) === text.length;
}
