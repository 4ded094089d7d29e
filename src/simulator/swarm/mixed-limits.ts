import { Prng } from "../prng.ts";
import type { ClusterPlan, MixedLimits } from "./plan.ts";

/** The segment size of a start with lower limits. It allows commands of 4 KiB. */
export const SMALL_SEGMENT_BYTES = 8 * 1024;

/** Gives members different limits in some runs whose segments are large enough to lower. */
export function drawMixedLimits(
  random: Prng,
  segmentBytes: number,
  faultyMs: number,
): { readonly limits?: MixedLimits } {
  if (segmentBytes <= SMALL_SEGMENT_BYTES || !random.chance(0.4)) return {};
  const largeWrites = Array.from({ length: random.between(2, 8) }, () => ({
    atMs: random.between(0, faultyMs),
    bytes: random.between(SMALL_SEGMENT_BYTES, 11 * 1024),
  }));
  return { limits: { smallChance: random.uniform(0.2, 0.6), largeWrites } };
}

/**
 * Returns the segment size of one start of a node. Few initial members begin with small segments,
 * so that large writes are accepted and must later reach a member that has lowered its limits.
 */
export function segmentBytesAt(plan: ClusterPlan, id: number, incarnation: number): number {
  const { seed, limits, disk, voters, learners } = plan;
  if (limits === undefined) return disk.segmentBytes;
  const isInitial = incarnation <= 1 && id <= voters + learners;
  const random = new Prng(seed).split(`limits of start ${incarnation} of node ${id}`);
  const isSmall = random.chance(isInitial ? limits.smallChance / 8 : limits.smallChance);
  return isSmall ? SMALL_SEGMENT_BYTES : disk.segmentBytes;
}
