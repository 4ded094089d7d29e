import { describe, expect, it } from "vitest";
import { median, medianInterval, quantile, spread } from "./statistics.ts";

describe("median and spread", () => {
  it.each([
    { values: [3], middle: 3, width: 0 },
    { values: [4, 1, 2], middle: 2, width: 1.5 },
    { values: [1, 10, 2, 4], middle: 3, width: 3 },
  ])("are $middle and $width for $values", ({ values, middle, width }) => {
    expect(median(values)).toBe(middle);
    expect(spread(values)).toBe(width);
  });
});

it("quantile returns the smallest value that covers the given fraction of the samples", () => {
  const values = Array.from({ length: 200 }, (_, n) => 200 - n);
  expect([0, 0.5, 0.99, 1].map((share) => quantile(values, share))).toEqual([1, 100, 198, 200]);
});

describe("medianInterval", () => {
  const upTo = (count: number) => Array.from({ length: count }, (_, n) => n + 1);

  // Ranks from the sign test table at p = 0.05, relaxed slightly so that five values suffice.
  it.each([
    { count: 1, low: 1, high: 1 },
    { count: 5, low: 1, high: 5 },
    { count: 8, low: 1, high: 8 },
    { count: 9, low: 2, high: 8 },
    { count: 20, low: 6, high: 15 },
    { count: 200, low: 87, high: 114 },
  ])("spans ranks $low to $high of $count values", ({ count, low, high }) => {
    expect(medianInterval(upTo(count).reverse())).toEqual({ low, high });
  });
});
