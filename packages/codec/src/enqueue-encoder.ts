import { writeHeader } from "./fields.js";
import type { Slab } from "./slab.js";
import { delimitedSize, uintFieldSize } from "./wire-type.js";
import { kvCommandTag } from "./write-tags.js";
import { Writer } from "./writer.js";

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
 * it, and going straight from strings to bytes makes locks under load about a tenth faster.
 */
export function encodeEnqueue(slab: Slab, { unless, key, lease, queue }: Enqueue): Uint8Array {
  const compareSize = 2 + delimitedSize(unless.length);
  const putSize = delimitedSize(key.length) + uintFieldSize(lease);
  const rangeSize = 2 * delimitedSize(queue.length) + 2;
  const operationsSize =
    delimitedSize(delimitedSize(putSize)) + delimitedSize(delimitedSize(rangeSize));
  const txnSize = delimitedSize(compareSize) + operationsSize;
  const writer = new Writer(slab.take(1 + delimitedSize(delimitedSize(txnSize))));
  writer.varint(kvCommandTag);
  writer.varint(delimitedSize(txnSize));
  writeHeader(writer, 0x0a, txnSize);

  writeHeader(writer, 0x0a, compareSize);
  writer.uint64Field(0x08, createRevisionTarget, "Compare.target");
  writeText(writer, 0x1a, unless);

  writeHeader(writer, 0x12, delimitedSize(putSize));
  writeHeader(writer, 0x0a, putSize);
  writeText(writer, 0x0a, key);
  writer.uint64Field(0x18, lease, "Put.lease");

  writeHeader(writer, 0x12, delimitedSize(rangeSize));
  writeHeader(writer, 0x1a, rangeSize);
  writeText(writer, 0x0a, queue);
  writeText(writer, 0x12, queue);
  // The range ends at the next prefix.
  writer.bytes[writer.position - 1]! += 1;
  writer.uint64Field(0x30, 1, "Range.count_only");
  return writer.finish();
}

const createRevisionTarget = 1;

function writeText(writer: Writer, tag: number, text: string): void {
  writeHeader(writer, tag, text.length);
  const { bytes, position } = writer;
  for (let at = 0; at < text.length; at++) bytes[position + at] = text.charCodeAt(at);
  writer.position += text.length;
}
