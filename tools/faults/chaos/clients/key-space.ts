import type { Prng } from "../../../harness/index.ts";

/** Few keys are active at a time, so that clients contend. */
const keysPerEpoch = 8;
/** Limits each key to about as many operations as the checker handles easily. */
const epochNs = 20e9;
/** The fraction of operations that use a key from an earlier epoch. */
const olderShare = 0.05;

/**
 * Picks a key. All clients share a few keys per epoch, and keys repeat after `epochsMax` epochs.
 */
export function drawKey(atNs: number, random: Prng, epochsMax: number): string {
  const now = Math.floor(atNs / epochNs);
  const epoch = now > 0 && random.chance(olderShare) ? random.between(0, now - 1) : now;
  return `chaos/${epoch % epochsMax}/${random.between(1, keysPerEpoch)}`;
}

/** Returns every key that may have been written by `atNs`. */
export function keysUntil(atNs: number, epochsMax = Number.MAX_SAFE_INTEGER): string[] {
  const epochs = Math.min(Math.floor(atNs / epochNs) + 1, epochsMax);
  return Array.from({ length: epochs * keysPerEpoch }, (_, at) => {
    const epoch = Math.floor(at / keysPerEpoch);
    return `chaos/${epoch}/${(at % keysPerEpoch) + 1}`;
  });
}
