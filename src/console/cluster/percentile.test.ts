import { describe, expect, it } from "vitest";
import { percentileBetween } from "./percentile.ts";

/** Builds a histogram from the counts of the 1, 2 and 4 ms buckets and the overflow bucket. */
function histogram(...counts: readonly [number, number, number, number]) {
  const [one, two, four, beyond] = counts;
  const buckets = [
    [1, one],
    [2, one + two],
    [4, one + two + four],
  ] as const;
  return { buckets, count: one + two + four + beyond, sumMs: 0 };
}

describe("percentileBetween", () => {
  const before = histogram(1_000, 0, 0, 0);

  it.each([
    { name: "no new samples", after: before, share: 0.5, expected: null },
    {
      name: "interpolates within a bucket",
      after: histogram(1_100, 0, 0, 0),
      share: 0.5,
      expected: 0.5,
    },
    { name: "in the second bucket", after: histogram(1_050, 50, 0, 0), share: 0.75, expected: 1.5 },
    { name: "at a bucket boundary", after: histogram(1_050, 50, 0, 0), share: 0.5, expected: 1 },
    { name: "above the last bucket", after: histogram(1_000, 0, 0, 9), share: 0.99, expected: 4 },
  ])(
    "uses only the samples recorded between two histogram readings: $name",
    ({ after, share, expected }) => {
      expect(percentileBetween(before, after, share)).toBe(expected);
    },
  );
});
