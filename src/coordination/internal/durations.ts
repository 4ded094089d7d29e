/** The upper bounds of the buckets. They are part of the stored format, so they must never change. */
export const DURATION_BOUNDS_MS: readonly number[] = [
  5, 25, 100, 250, 1_000, 2_500, 10_000, 30_000, 60_000, 300_000, 900_000, 3_600_000, 21_600_000,
];

/** A histogram: the sum in milliseconds, then the count of each bucket up to the last one in use. */
export type Durations = number[];

/** Adds a duration to a histogram. A negative one, which clocks that differ can cause, counts as 0. */
export function addDuration(durations: Durations, ms: number): Durations {
  let bucket = 0;
  while (bucket < DURATION_BOUNDS_MS.length && ms > DURATION_BOUNDS_MS[bucket]!) bucket++;
  while (durations.length < bucket + 2) durations.push(0);
  durations[0]! += ms > 0 ? Math.round(ms) : 0;
  durations[bucket + 1]! += 1;
  return durations;
}

/** Returns a stored list of counts. Any client can write such a list, so an invalid one is empty. */
export function countsIn(stored: unknown): number[] {
  const isValid = Array.isArray(stored) && stored.every((one) => Number.isFinite(one) && one >= 0);
  return isValid ? stored : [];
}
