import { protocolFault } from "./connection-fault.ts";
import { FLAG } from "./frame-types.ts";

/** Strips the padding and any priority fields from a frame payload. */
export function withoutPadding(payload: Buffer, flags: number, mayHavePriority: boolean): Buffer {
  let from = 0;
  let to = payload.length;
  if ((flags & FLAG.padded) !== 0) {
    from = 1;
    to -= payload[0] ?? 0;
  }
  if (mayHavePriority && (flags & FLAG.priority) !== 0) from += 5;
  if (from > to) throw protocolFault("padding exceeds the frame payload");
  return from === 0 && to === payload.length ? payload : payload.subarray(from, to);
}
