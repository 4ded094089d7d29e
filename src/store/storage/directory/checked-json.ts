import { crc32 } from "node:zlib";
import { dataCorruption } from "../storage-errors.ts";

/**
 * Formats readable JSON with a checksum. The first line is exactly `{"crc32":"xxxxxxxx",` and holds
 * the hexadecimal CRC-32 of all bytes after that line.
 */
export function formatCheckedJson(fields: object): Uint8Array {
  const text = JSON.stringify(fields, undefined, 2);
  const rest = new TextEncoder().encode(`${text.slice("{\n".length)}\n`);
  const head = new TextEncoder().encode(`{"crc32":"${hexadecimal(crc32(rest))}",\n`);
  const bytes = new Uint8Array(head.length + rest.length);
  bytes.set(head);
  bytes.set(rest, head.length);
  return bytes;
}

/** Verifies and parses the checksummed JSON read from `path`. Throws `DATA_CORRUPTION`. */
export function parseCheckedJson(path: string, bytes: Uint8Array): unknown {
  const text = new TextDecoder().decode(bytes);
  const head = /^\{"crc32":"([0-9a-f]{8})",\n/.exec(text);
  if (head === null) throw dataCorruption(path, 0, "its first line is not a checksum");
  const rest = bytes.subarray(head[0].length);
  if (hexadecimal(crc32(rest)) !== head[1]) {
    throw dataCorruption(path, 0, "its checksum does not match");
  }
  try {
    return JSON.parse(text);
  } catch {
    throw dataCorruption(path, 0, "it is not valid JSON");
  }
}

function hexadecimal(crc: number): string {
  return crc.toString(16).padStart(8, "0");
}
