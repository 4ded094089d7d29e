import { crc32 } from "node:zlib";
import { getUint32, getUint64, putUint32, putUint64 } from "./little-endian.ts";
import { BATCH_HEADER_BYTES, FORMAT_VERSION, padToSector, SECTOR_BYTES } from "./log-format.ts";

/** 64 random bits that identify one use of a segment file. */
export type Nonce = bigint;

export type BatchKind = "segment" | "data" | "seal" | "roll";

export interface BatchHeader {
  readonly version: number;
  readonly kind: BatchKind;
  readonly nonce: Nonce;
  readonly sequence: number;
  readonly commitIndex: number;
  readonly payloadBytes: number;
  readonly payloadCrc: number;
}

/** Size of a batch on disk, including header and padding. */
export function batchBytes(header: BatchHeader): number {
  return padToSector(BATCH_HEADER_BYTES + header.payloadBytes);
}

/** The header fields that the caller of `sealBatch` supplies. The rest derive from the payload. */
export type BatchStamp = Pick<BatchHeader, "kind" | "nonce" | "sequence" | "commitIndex">;

/**
 * Turns `bytes[0, end)`, which holds space for a header followed by a payload, into a batch by
 * padding it and writing the header. Returns the end offset after padding; `bytes` must be at least
 * that long.
 */
export function sealBatch(bytes: Uint8Array, end: number, stamp: BatchStamp): number {
  const paddedEnd = padToSector(end);
  bytes.fill(0, end, paddedEnd);
  bytes.fill(0, 0, BATCH_HEADER_BYTES);
  putUint32(bytes, 0, magic);
  bytes[4] = FORMAT_VERSION;
  bytes[6] = kinds.indexOf(stamp.kind) + 1;
  putNonce(bytes, 8, stamp.nonce);
  putUint64(bytes, 16, stamp.sequence);
  putUint64(bytes, 24, stamp.commitIndex);
  putUint32(bytes, 32, end - BATCH_HEADER_BYTES);
  putUint32(bytes, 36, crc32(bytes.subarray(BATCH_HEADER_BYTES, paddedEnd)));
  putUint32(bytes, 60, crc32(bytes.subarray(0, headerCrcOffset)));
  return paddedEnd;
}

/** Parses the header at `at`. Returns `undefined` if it is missing or damaged. */
export function parseBatchHeader(bytes: Uint8Array, at: number): BatchHeader | undefined {
  if (at + BATCH_HEADER_BYTES > bytes.length || getUint32(bytes, at) !== magic) return undefined;
  if (getUint32(bytes, at + 60) !== crc32(bytes.subarray(at, at + headerCrcOffset))) {
    return undefined;
  }
  const kind = kinds[bytes[at + 6]! - 1];
  const version = bytes[at + 4]! | (bytes[at + 5]! << 8);
  if (kind === undefined && version <= FORMAT_VERSION) return undefined;
  return {
    version,
    kind: kind ?? "data",
    nonce: nonceAt(bytes, at + 8),
    sequence: getUint64(bytes, at + 16),
    commitIndex: getUint64(bytes, at + 24),
    payloadBytes: getUint32(bytes, at + 32),
    payloadCrc: getUint32(bytes, at + 36),
  };
}

/**
 * Returns the offset of the first sector at or after `from` that may start with a header, or else
 * `bytes.length`. This must be fast, because startup scans whole segments that are mostly zeros.
 */
export function nextCandidate(bytes: Uint8Array, from: number): number {
  for (let at = from; at < bytes.length; at += SECTOR_BYTES) {
    if (bytes[at] === firstByte) return at;
  }
  return bytes.length;
}

/**
 * Whether the bytes at `at` have a header's magic number and this nonce, even if the header is
 * otherwise invalid.
 */
export function looksLikeBatch(bytes: Uint8Array, at: number, nonce: Nonce): boolean {
  return getUint32(bytes, at) === magic && nonceAt(bytes, at + 8) === nonce;
}

/** Reads an eight-byte nonce. */
export function nonceAt(bytes: Uint8Array, at: number): Nonce {
  return (BigInt(getUint32(bytes, at + 4)) << 32n) | BigInt(getUint32(bytes, at));
}

export function putNonce(bytes: Uint8Array, at: number, nonce: Nonce): void {
  putUint32(bytes, at, Number(nonce & low32));
  putUint32(bytes, at + 4, Number(nonce >> 32n));
}

const kinds: readonly BatchKind[] = ["segment", "data", "seal", "roll"];
/** "DELW" */
const magic = 0x574c_4544;
const firstByte = magic & 0xff;
const headerCrcOffset = 60;
const low32 = 0xffff_ffffn;
