import { getUint32, getUint40, putUint32, putUint40 } from "./bytes.ts";

/**
 * The location of a page or a large value. It includes the checksum of its target, so that a
 * stale or misplaced page is detected like a damaged one.
 */
export interface Address {
  /** 0 if the target has not been written. */
  file: number;
  offset: number;
  length: number;
  crc: number;
}

/** An address takes 4 bytes for the file, 5 for the offset, 4 for the length and 4 for the CRC. */
export const ADDRESS_BYTES = 17;

export function putAddress(bytes: Uint8Array, at: number, address: Address): void {
  putUint32(bytes, at, address.file);
  putUint40(bytes, at + 4, address.offset);
  putUint32(bytes, at + 9, address.length);
  putUint32(bytes, at + 13, address.crc);
}

export function readAddress(bytes: Uint8Array, at: number, into: Address): void {
  into.file = getUint32(bytes, at);
  into.offset = getUint40(bytes, at + 4);
  into.length = lengthAt(bytes, at);
  // A signed number needs no heap allocation in V8.
  into.crc = getUint32(bytes, at + 13) | 0;
}

/** Reads only the length of the address at `at`. */
export function lengthAt(bytes: Uint8Array, at: number): number {
  return getUint32(bytes, at + 9);
}

/** Memory that `ValueBlocks` lends to several values. */
export interface ValueBlock {
  readonly memory: ArrayBuffer;
  end: number;
  /** The number of its values that are still in it. */
  values: number;
}

/** A value that lies beside its leaf. A record and its events share one. */
export class LargeValue implements Address {
  file = 0;
  offset = 0;
  length: number;
  crc = 0;
  /** The value, until the file that holds it is durable. */
  bytes: Uint8Array | undefined;
  /** Set if `bytes` will be reused. No view of them may then outlive a call into the tree. */
  block?: ValueBlock | undefined;

  constructor(bytes: Uint8Array | undefined, block?: ValueBlock) {
    this.block = block;
    this.bytes = bytes;
    this.length = bytes === undefined ? 0 : bytes.length;
  }
}

/**
 * Returns the offset of the last byte of an unusually long target. Reading that byte first keeps a
 * wrong length from allocating gigabytes.
 */
export function endToProbe({ offset, length }: Address): number | undefined {
  return length > 2 ** 20 ? offset + length - 1 : undefined;
}
