export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const upper = sorted[middle] ?? Number.NaN;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] ?? Number.NaN) + upper) / 2;
}

/** Returns the smallest value that is at or above the fraction `share` of all values. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? Number.NaN;
}

/** The range of the values as a fraction of their median. */
export function spread(values: readonly number[]): number {
  return (Math.max(...values) - Math.min(...values)) / median(values);
}

export interface Interval {
  readonly low: number;
  readonly high: number;
}

/**
 * The range of five values, the fewest that we measure, contains the true median in 15 of 16 cases.
 */
const missedMax = 1 / 16;

/**
 * Returns a distribution-free confidence interval of about 94% or more for the median (sign test).
 * Each value lies below the true median with probability 1/2, so their count is binomial. Fewer
 * than five values give less confidence.
 */
export function medianInterval(values: readonly number[]): Interval {
  const sorted = [...values].sort((a, b) => a - b);
  const count = sorted.length;
  let exactly = 0.5 ** count; // P(exactly `cut` values are below the median)
  let missed = 2 * exactly;
  let cut = 0;
  while (2 * (cut + 1) < count) {
    exactly *= (count - cut) / (cut + 1);
    missed += 2 * exactly;
    if (missed > missedMax) break;
    cut += 1;
  }
  return { low: sorted[cut] ?? Number.NaN, high: sorted[count - 1 - cut] ?? Number.NaN };
}
