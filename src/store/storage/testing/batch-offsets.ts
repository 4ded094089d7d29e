import { parseBatchHeader } from "../format/batch-header.ts";
import { BATCH_HEADER_BYTES, SECTOR_BYTES } from "../format/log-format.ts";
import { getSegmentRecord } from "../format/records.ts";

/**
 * Returns the offsets of the valid batches in a segment, in order. With `ordinal`, returns only
 * that generation's batches; there are none if the file is a renamed spare that has not been used
 * yet.
 */
export function batchOffsets(content: Uint8Array, ordinal?: number): number[] {
  const offsets: number[] = [];
  const first = parseBatchHeader(content, 0);
  if (ordinal !== undefined) {
    if (first?.kind !== "segment") return offsets;
    if (getSegmentRecord(content, BATCH_HEADER_BYTES).ordinal !== ordinal) return offsets;
  }
  for (let at = 0; at < content.length; at += SECTOR_BYTES) {
    const header = parseBatchHeader(content, at);
    if (header === undefined) continue;
    if (ordinal === undefined || header.nonce === first?.nonce) offsets.push(at);
  }
  return offsets;
}

/** Returns the index of the last entry before a segment that is in use. */
export function entryBefore(content: Uint8Array): number {
  return getSegmentRecord(content, BATCH_HEADER_BYTES).position.index;
}
