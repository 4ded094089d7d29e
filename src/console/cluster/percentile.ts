import type { NodeReading } from "../../member/server/observability/observed-node.ts";

type Histogram = NodeReading["latencies"]["sync"];

/**
 * Estimates the `share` quantile, in milliseconds, of the samples recorded between two readings;
 * `null` if there were none. Interpolates linearly within a bucket.
 */
export function percentileBetween(
  before: Histogram,
  after: Histogram,
  share: number,
): number | null {
  const total = after.count - before.count;
  if (total <= 0) return null;
  const wanted = total * share;
  let lowerMs = 0;
  let lowerCount = 0;
  for (const [at, [boundMs, count]] of after.buckets.entries()) {
    const upTo = count - (before.buckets[at]?.[1] ?? 0);
    if (upTo >= wanted) {
      const within = (wanted - lowerCount) / Math.max(1, upTo - lowerCount);
      return lowerMs + (boundMs - lowerMs) * within;
    }
    lowerMs = boundMs;
    lowerCount = upTo;
  }
  return lowerMs;
}
