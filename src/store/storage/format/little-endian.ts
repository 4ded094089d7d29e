import { InvariantViolation } from "../../../base/invariant.ts";
import { getUint32, putUint32 } from "../../../base/little-endian.ts";

export { getUint32, putUint32 };

const twoPow32 = 0x1_0000_0000;

/** Writes an integer from 0 to 2^53 - 1 as a 64-bit field. */
export function putUint64(bytes: Uint8Array, at: number, value: number): void {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new InvariantViolation(`${value} does not fit in a 64-bit log field`);
  }
  const high = Math.floor(value / twoPow32);
  for (let byte = 0; byte < 4; byte++) {
    bytes[at + byte] = value >>> (8 * byte);
    bytes[at + 4 + byte] = high >>> (8 * byte);
  }
}

/** The result is inexact above 2^53 - 1, so callers must compare or range-check it. */
export function getUint64(bytes: Uint8Array, at: number): number {
  return getUint32(bytes, at + 4) * twoPow32 + getUint32(bytes, at);
}

export function putFloat64(bytes: Uint8Array, at: number, value: number): void {
  viewOf(bytes).setFloat64(at, value, true);
}

export function getFloat64(bytes: Uint8Array, at: number): number {
  return viewOf(bytes).getFloat64(at, true);
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
