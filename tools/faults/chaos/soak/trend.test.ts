import { Prng } from "@d-engine/harness";
import { describe, expect, it } from "vitest";
import { growthOf, type Point, thinned } from "./trend.js";

const every = (count: number, of: (at: number) => number): Point[] =>
  Array.from({ length: count }, (_, at) => ({ atH: at / count, value: of(at) }));

describe("growthOf", () => {
  it("returns the slope of a straight line", () => {
    const growth = growthOf(every(30, (at) => 7 + (3 * at) / 30));
    for (const slope of Object.values(growth!)) expect(slope).toBeCloseTo(3);
  });

  it("ignores outliers in a quarter of the points", () => {
    const growth = growthOf(every(40, (at) => (at > 20 && at % 2 === 0 ? 1e6 : 5)));
    expect(growth?.perHour).toBeCloseTo(0);
  });

  it("returns a confidence interval that excludes zero only when growth exceeds the noise", () => {
    const random = new Prng(7);
    const noisy = (perHour: number) =>
      growthOf(every(40, (at) => random.uniform(-1, 1) + (perHour * at) / 40))!;
    expect(noisy(6).least).toBeGreaterThan(2);
    const { least, most } = noisy(0);
    expect(least).toBeLessThan(0);
    expect(most).toBeGreaterThan(0);
  });

  it("returns undefined for too few points, and handles a full day of samples", () => {
    expect(growthOf(every(5, (at) => at))).toBeUndefined();
    expect(growthOf(every(8640, (at) => (at * 2) / 8640))?.perHour).toBeCloseTo(2);
  });
});

describe("thinned", () => {
  it("merges neighboring points into their median, including a shorter last group", () => {
    const points = [1, 9, 2, 3, 4].map((value, atH) => ({ atH, value }));
    expect(thinned(points, 2)).toEqual([
      { atH: 1, value: 2 },
      { atH: 3.5, value: 3.5 },
    ]);
  });
});
