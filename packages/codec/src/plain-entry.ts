import type { Entry, LogIndex, Term } from "@d-engine/core";
import type { Slab } from "./slab.js";

/**
 * Reads the entry in [`from`, `to`) of `bytes` if it has a command and is laid out as every encoder lays it
 * out. The command is a view of `bytes`, or a copy in `slab`. Anything else, odd or broken, gives `undefined`
 * and goes through `decodeEntry`, which finds the same in what both accept.
 *
 * It is a single loop because a start reads its log before V8 has optimized anything, so each call is slow.
 */
export function plainEntry(
  bytes: Uint8Array,
  from: number,
  to: number,
  slab?: Slab,
): Entry | undefined {
  let at = from;
  let index = 0;
  let term = 0;
  for (let field = 0; field < 4; field++) {
    if (bytes[at++] !== tags[field]) return undefined;
    let value = 0;
    let byte = 0x80;
    for (let scale = 1; byte >= 0x80; scale *= 0x80) {
      if (at >= to || scale > scaleMax) return undefined;
      byte = bytes[at++]!;
      value += (byte & 0x7f) * scale;
    }
    if (field === 0) index = value;
    else if (field === 1) term = value;
    else if (at + value !== to) return undefined;
  }
  const view = bytes.subarray(at, to);
  const payload = { kind: "command", command: slab?.copy(view) ?? view } as const;
  return { index: index as LogIndex, term: term as Term, payload };
}

/** Of the index, the term, the payload and its command. A varint follows each; the last two are lengths. */
const tags = [0x08, 0x10, 0x1a, 0x12];
/** Varints of up to seven bytes, which are below 2^53. */
const scaleMax = 0x80 ** 6;
