import type { LogIndex, Term } from "../../base/ids.ts";
import type { Entry } from "../../raft/entry.ts";
import type { Slab } from "./slab.ts";

/**
 * Fast path that decodes a command entry in the canonical layout from [`from`, `to`) of `bytes`.
 * The command is a view of `bytes`, or a copy in `slab` if given. Returns `undefined` for any other
 * input, which the caller passes to `decodeEntry`. Both functions agree on any input that both
 * accept.
 *
 * Written as a single loop because the log is read at startup, before V8 has optimized anything and
 * while calls are still slow.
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

/** Tags of the index, term, payload length and command length. A varint follows each. */
const tags = [0x08, 0x10, 0x1a, 0x12];
/** Limits varints to seven bytes, which keeps them below 2^53. */
const scaleMax = 0x80 ** 6;
