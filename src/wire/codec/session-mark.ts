import { putVarint } from "./direct-fields.ts";
import type { SessionMark } from "./kv-command.ts";
import type { Reader } from "./reader.ts";
import { checkUint64 } from "./writer.ts";

/** In the order of their field numbers. */
const fields = ["id", "sequence", "acknowledged"] as const;

/** Writes a `d_engine.client.SessionMark`, field 102 of `WriteCommand`, and returns its size. */
export function putSessionMark(target: Uint8Array, mark: SessionMark): number {
  let at = 0;
  for (let field = 0; field < fields.length; field++) {
    const value = mark[fields[field]!];
    if (value === 0) continue;
    if (!Number.isSafeInteger(value) || value < 0)
      checkUint64(value, `SessionMark.${fields[field]}`);
    target[at] = (field + 1) << 3;
    at = putVarint(target, at + 1, value);
  }
  return at;
}

/** Reads a session mark, merging it into `first` if the field occurred before. */
export function readSessionMark(reader: Reader, first: SessionMark | undefined): SessionMark {
  let { id, sequence, acknowledged } = first ?? noMark;
  while (reader.hasMore()) {
    const tag = reader.tag("SessionMark");
    if (tag === 0x08) id = reader.uint64("SessionMark.id");
    else if (tag === 0x10) sequence = reader.uint64("SessionMark.sequence");
    else if (tag === 0x18) acknowledged = reader.uint64("SessionMark.acknowledged");
    else reader.skipUnknown("SessionMark", tag, tag >>> 3 <= 3);
  }
  return { id, sequence, acknowledged };
}

const noMark: SessionMark = { id: 0, sequence: 0, acknowledged: 0 };
