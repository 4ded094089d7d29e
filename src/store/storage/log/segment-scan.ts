import {
  type BatchHeader,
  type Nonce,
  nextCandidate,
  parseBatchHeader,
} from "../format/batch-header.ts";
import { SECTOR_BYTES } from "../format/log-format.ts";
import type { SegmentReader } from "./segment-reader.ts";

/** A valid header found by a scan. */
export interface FoundBatch {
  readonly offset: number;
  readonly header: BatchHeader;
}

/**
 * Scans each sector boundary from `from` to `to` and returns the first header with a sequence
 * number above `sequence` and, if given, a matching nonce.
 */
export async function findLaterBatch(
  reader: SegmentReader,
  range: { readonly from: number; readonly to: number },
  wanted: { readonly nonce: Nonce | undefined; readonly sequence: number },
): Promise<FoundBatch | undefined> {
  let offset = range.from;
  while (offset + SECTOR_BYTES <= range.to) {
    if (!reader.has(offset, SECTOR_BYTES)) await reader.load(offset, SECTOR_BYTES);
    const length = padDown(Math.min(reader.loadedFrom(offset), range.to - offset));
    const sectors = reader.view(offset, length);
    let at = nextCandidate(sectors, 0);
    for (; at < length; at = nextCandidate(sectors, at + SECTOR_BYTES)) {
      const header = parseBatchHeader(sectors, at);
      if (header === undefined || header.sequence <= wanted.sequence) continue;
      if (wanted.nonce !== undefined && header.nonce !== wanted.nonce) continue;
      return { offset: offset + at, header };
    }
    offset += length;
  }
  return undefined;
}

function padDown(bytes: number): number {
  return bytes - (bytes % SECTOR_BYTES);
}
