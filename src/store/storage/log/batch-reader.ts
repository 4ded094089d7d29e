import { crc32 } from "node:zlib";
import { EngineError } from "../../../base/errors.ts";
import {
  type BatchHeader,
  batchBytes,
  type Nonce,
  parseBatchHeader,
} from "../format/batch-header.ts";
import { BATCH_HEADER_BYTES, FORMAT_VERSION, SECTOR_BYTES } from "../format/log-format.ts";
import type { SegmentReader } from "./segment-reader.ts";

/** A batch whose checksums have been verified. */
export interface CheckedBatch {
  readonly header: BatchHeader;
  /** Header, payload and padding; a view of the reader's buffer. */
  readonly bytes: Uint8Array;
}

/** Values that a batch's header must have. */
export interface ExpectedBatch {
  /**
   * `undefined` accepts any nonce. A segment's nonce is recorded in its predecessor, and the oldest
   * segment has none.
   */
  readonly nonce: Nonce | undefined;
  /** `undefined` accepts any sequence number. */
  readonly sequence: number | undefined;
}

/**
 * Reads and verifies the batch at `offset`. Returns `undefined` if it is damaged or not the
 * expected batch. Throws `VERSION_MISMATCH` if it is the expected batch but has a newer format.
 */
export async function readBatch(
  reader: SegmentReader,
  offset: number,
  limit: number,
  expected: ExpectedBatch,
): Promise<CheckedBatch | undefined> {
  if (offset + SECTOR_BYTES > limit) return undefined;
  if (!reader.has(offset, SECTOR_BYTES)) await reader.load(offset, SECTOR_BYTES);
  const header = parseBatchHeader(reader.view(offset, BATCH_HEADER_BYTES), 0);
  if (header === undefined) return undefined;
  if (expected.nonce !== undefined && header.nonce !== expected.nonce) return undefined;
  if (expected.sequence !== undefined && header.sequence !== expected.sequence) return undefined;
  if (header.version > FORMAT_VERSION) throw newerFormat(reader.path, header.version);
  const length = batchBytes(header);
  if (offset + length > limit) return undefined;
  if (!reader.has(offset, length)) await reader.load(offset, length);
  const bytes = reader.view(offset, length);
  if (crc32(bytes.subarray(BATCH_HEADER_BYTES)) !== header.payloadCrc) return undefined;
  return { header, bytes };
}

/** Returns the error for a newer format. The data is intact and has not been modified. */
export function newerFormat(path: string, version: number): EngineError {
  return new EngineError(
    "VERSION_MISMATCH",
    `${path} has format ${version}, but this version reads only up to ${FORMAT_VERSION}: ` +
      "use a newer version of d-engine; the data is unharmed",
  );
}
