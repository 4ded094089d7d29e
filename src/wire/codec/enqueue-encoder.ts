import { putVarint } from "./direct-fields.ts";
import { copyUnits } from "./key-string.ts";
import type { Slab } from "./slab.ts";
import { varintSize } from "./wire-type.ts";
import { kvCommandTag } from "./write-tags.ts";
import { checkUint64 } from "./writer.ts";

/** A transaction that adds an empty key to a queue. Its strings must be non-empty ASCII. */
export interface Enqueue {
  /** Nothing happens if this key exists. */
  readonly unless: string;
  readonly key: string;
  readonly lease: number;
  /** The prefix whose keys are counted after the put. */
  readonly queue: string;
}

/**
 * Returns the bytes that `encodeKvWrite` would produce for this transaction. Every lock starts with
 * it. It is written back to front, so each message's size is known when its header is due.
 */
export function encodeEnqueue(slab: Slab, { unless, key, lease, queue }: Enqueue): Uint8Array {
  checkUint64(lease, "Put.lease");
  const end = unless.length + key.length + 2 * queue.length + framingBytesMax;
  if (scratch.length < end) scratch = new Uint8Array(2 * end);

  scratch[end - 2] = 0x30; // Range.count_only
  scratch[end - 1] = 1;
  let at = prependText(end - 2, 0x12, queue);
  // The range ends at the next prefix.
  scratch[end - 3]! += 1;
  at = prependText(at, 0x0a, queue);
  at = prependField(at, 0x1a, end - at);
  const putEnd = prependField(at, 0x12, end - at);

  at = prependText(prependField(putEnd, 0x18, lease), 0x0a, key);
  at = prependField(at, 0x0a, putEnd - at);
  const compareEnd = prependField(at, 0x12, putEnd - at);

  at = prependField(prependText(compareEnd, 0x1a, unless), 0x08, createRevisionTarget);
  at = prependField(at, 0x0a, compareEnd - at);

  at = prependField(at, 0x0a, end - at);
  at = prependField(at, kvCommandTag >>> 7, end - at);
  scratch[--at] = (kvCommandTag & 0x7f) | 0x80;
  return slab.copy(scratch.subarray(at, end));
}

const createRevisionTarget = 1;
/** An upper bound for all tags, lengths and numbers. */
const framingBytesMax = 96;
let scratch = new Uint8Array(0);

/** Writes a tag and a varint that end at `end`, and returns where they start. */
function prependField(end: number, tag: number, value: number): number {
  const at = end - 1 - (value < 0x80 ? 1 : varintSize(value));
  scratch[at] = tag;
  if (value < 0x80) scratch[at + 1] = value;
  else putVarint(scratch, at + 1, value);
  return at;
}

function prependText(end: number, tag: number, text: string): number {
  const bytes = scratch;
  const from = end - text.length;
  copyUnits(text, text.length, bytes, from);
  return prependField(from, tag, text.length);
}
