import { crc32 } from "node:zlib";

/** Up to this length, no two flipped bits change a CRC-32 in the way that one does. */
const bytesMax = 11_450;
const polynomial = 0xedb8_8320;

/**
 * Flips the one bit that keeps `bytes` from having the checksum `expected`, and returns whether
 * there is one. Random damage to 4 KiB passes for a flipped bit once in 130,000 times. So use this
 * only for pointers, whose targets have checksums of their own, and never for keys and values.
 */
export function correctBit(bytes: Uint8Array, expected: number): boolean {
  if (bytes.length > bytesMax) return false;
  const difference = crc32(bytes) ^ expected;
  let effect = 1;
  for (let bit = bytes.length * 8 - 1; bit >= 0; bit--) {
    effect = (effect >>> 1) ^ (effect & 1 ? polynomial : 0);
    if (effect !== difference) continue;
    bytes[bit >>> 3]! ^= 1 << (bit & 7);
    return true;
  }
  return false;
}
