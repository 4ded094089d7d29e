import type { SessionMark } from "../../../wire/codec/kv-command.ts";
import type { PlainPut } from "../plain-put.ts";

/**
 * Fast path that recognizes a put with a session mark and no options, as every guest sends it. If
 * `bytes` is one, parses the put into `put` and returns the mark. Anything unusual or malformed
 * goes through `decodeWriteCommand`, which gives the same result for every input accepted here.
 *
 * Layout: a `PlainPut`, then field 102 with a one-byte length, and nothing else.
 */
export function readMarkedPut(bytes: Uint8Array, put: PlainPut): SessionMark | undefined {
  if (!put.read(bytes, true)) return undefined;
  const from = put.valueTo;
  const isMarked =
    bytes[from] === 0xb2 &&
    bytes[from + 1] === 0x06 &&
    from + 3 + bytes[from + 2]! === bytes.length;
  return isMarked && bytes[from + 2]! < 0x80 ? readMark(bytes, from + 3) : undefined;
}

/** Reads a `SessionMark` that ends with `bytes` and has only known fields. */
function readMark(bytes: Uint8Array, from: number): SessionMark | undefined {
  const mark = { id: 0, sequence: 0, acknowledged: 0 };
  for (let at = from; at < bytes.length;) {
    const tag = bytes[at++];
    let value = 0;
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
      if (at === bytes.length || scale > Number.MAX_SAFE_INTEGER) return undefined;
      byte = bytes[at++]!;
      value += (byte & 0x7f) * scale;
    }
    if (value > Number.MAX_SAFE_INTEGER) return undefined;
    if (tag === 0x08) mark.id = value;
    else if (tag === 0x10) mark.sequence = value;
    else if (tag === 0x18) mark.acknowledged = value;
    else return undefined;
  }
  return mark;
}
