/** Converts a 64-bit request field to a number, clamped to the range 0 to 2^53 - 1. */
export function bounded(value: bigint): number {
  if (value > BigInt(Number.MAX_SAFE_INTEGER)) return Number.MAX_SAFE_INTEGER;
  return value < 0n ? 0 : Number(value);
}
