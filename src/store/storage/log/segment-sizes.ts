import { padToSector, SEGMENT_OVERHEAD_BYTES } from "../format/log-format.ts";
import type { LogContext } from "./log-context.ts";

/**
 * Segments start small and double with the log, up to `segmentBytes`. Each segment records its own
 * size, so a log may mix sizes freely.
 */
type SizeRange = Pick<LogContext, "segmentBytesMin" | "segmentBytes">;

/**
 * The smallest size of a prepared segment, which is also the reserve for a full disk. It holds a
 * value of 1 MiB with space to spare, and keeps a new directory below 2 MB.
 */
export const SEGMENT_BYTES_MIN = 1536 * 1024;

/** The upper limit of `segmentBytes`, and thus of any entry that a member can have logged. */
export const SEGMENT_BYTES_MAX = 1024 * 1024 * 1024;

/** The first segment is never the reserve for a full disk, so it can be smaller than the others. */
export function firstSegmentBytes({ segmentBytesMin, segmentBytes }: SizeRange): number {
  if (segmentBytesMin === segmentBytes) return segmentBytes;
  return Math.max(4096, padToSector(segmentBytesMin / firstDivisor));
}

/**
 * Returns the size for a new segment of a log that holds `logBytes` and is written in batches of
 * up to `batchBytes`. A batch that exceeds `segmentBytes` gets a larger segment (`SegmentPool`).
 */
export function segmentBytesFor(range: SizeRange, logBytes: number, batchBytes: number): number {
  const least = batchesPerSegment * batchBytes + SEGMENT_OVERHEAD_BYTES;
  let bytes = range.segmentBytesMin;
  while (bytes < least || 2 * bytes <= logBytes / segmentsPerLog) bytes *= 2;
  return Math.min(bytes, range.segmentBytes);
}

/** Whether a file of this size may serve as the next segment. */
export function isUsableSize({ segmentBytesMin, segmentBytes }: SizeRange, bytes: number): boolean {
  return bytes >= segmentBytesMin && bytes <= segmentBytes && bytes === padToSector(bytes);
}

/** Whether a segment of this size was still growing, so that it does not reveal `segmentBytes`. */
export function isGrowingSize(bytes: number): boolean {
  return Number.isInteger(Math.log2((bytes * firstDivisor) / SEGMENT_BYTES_MIN));
}

const firstDivisor = 8;
/** The log is purged in whole segments, so each should be a small part of it. */
const segmentsPerLog = 16;
/** Each switch of segments costs extra syncs, which several batches should share. */
const batchesPerSegment = 3;
