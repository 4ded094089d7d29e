import type { LogIndex } from "../../../base/ids.ts";
import type { BatchHeader } from "../format/batch-header.ts";
import { BATCH_HEADER_BYTES, SECTOR_BYTES } from "../format/log-format.ts";
import { getSegmentRecord, type SegmentRecord } from "../format/records.ts";
import { readBatch } from "./batch-reader.ts";
import type { HeldSegment } from "./segment.ts";
import { SegmentReader } from "./segment-reader.ts";

/** The contents of a segment's first sector. */
export interface SegmentHead {
  readonly header: BatchHeader;
  readonly record: SegmentRecord;
}

/**
 * Finds the segments that startup can leave unread, keyed by their index in `files`. A segment
 * qualifies if it holds only consecutive entries of one term (`Segment.isPlain`), is fully covered
 * by the snapshot up to `covered` and kept only for followers, and has a successor with the
 * expected nonce. The successor supplies its hard state, position and commit index
 * (rule: log-replay). Any segment that looks wrong is read and checked normally.
 */
export async function findUnneeded(
  files: readonly HeldSegment[],
  covered: LogIndex,
): Promise<ReadonlyMap<number, { readonly head: SegmentHead; readonly next: SegmentHead }>> {
  const unneeded = new Map<number, { head: SegmentHead; next: SegmentHead }>();
  let head = files[0] && (await readHead(files[0]));
  for (let i = 0; i + 1 < files.length; i++) {
    const next = await readHead(files[i + 1]!);
    if (head !== undefined && next !== undefined && isUnneeded(head, next, covered)) {
      unneeded.set(i, { head, next });
    }
    head = next;
  }
  return unneeded;
}

function isUnneeded(head: SegmentHead, next: SegmentHead, covered: LogIndex): boolean {
  if (next.header.nonce !== head.record.nextNonce || !next.record.followsPlain) return false;
  const [from, to] = [head.record.position, next.record.position];
  return to.index <= covered && to.index >= from.index && to.term >= from.term;
}

/**
 * Reads a segment's first sector. Returns `undefined` unless it holds the first batch of the
 * segment that the file name indicates.
 */
async function readHead(file: HeldSegment): Promise<SegmentHead | undefined> {
  const head = await readHeadOfAnySize(file);
  return head?.record.segmentBytes === file.bytes ? head : undefined;
}

/** Like `readHead`, for a file that may have been cut short. */
export async function readHeadOfAnySize({
  ordinal,
  path,
  file,
  bytes,
}: HeldSegment): Promise<SegmentHead | undefined> {
  const reader = new SegmentReader(path, file, () => SECTOR_BYTES, new Uint8Array(SECTOR_BYTES));
  const any = { nonce: undefined, sequence: undefined };
  const batch = await readBatch(reader, 0, Math.min(bytes, SECTOR_BYTES), any);
  if (batch === undefined || batch.header.kind !== "segment") return undefined;
  const record = getSegmentRecord(batch.bytes, BATCH_HEADER_BYTES);
  return record.ordinal === ordinal ? { header: batch.header, record } : undefined;
}
