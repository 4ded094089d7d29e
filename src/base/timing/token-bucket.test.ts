import { describe, expect, it } from "vitest";
import { TokenBucket } from "./token-bucket.ts";

describe("TokenBucket", () => {
  it("returns how long the caller must wait after overdrawing the bucket", () => {
    const bucket = new TokenBucket({ perSecond: 1_000, capacity: 250, initial: 0 }, 0);
    expect([bucket.take(100, 0), bucket.take(100, 0), bucket.take(0, 200)]).toEqual([100, 200, 0]);
  });

  it("accumulates no more tokens than its capacity", () => {
    const bucket = new TokenBucket({ perSecond: 1_000, capacity: 250 }, 0);
    bucket.add(1_000);
    expect([bucket.take(250, 60_000), bucket.take(100, 60_000)]).toEqual([0, 100]);
  });

  it("consumes no tokens when tryTake fails", () => {
    const bucket = new TokenBucket({ perSecond: 1, capacity: 2 }, 0);
    expect([3, 2, 1].map((count) => bucket.tryTake(count, 0))).toEqual([false, true, false]);
    expect(bucket.tryTake(1, 1_000)).toBe(true);
  });

  it("never delays at an infinite rate", () => {
    const bucket = new TokenBucket({ perSecond: Number.POSITIVE_INFINITY, capacity: 1 }, 0);
    expect([bucket.take(2 ** 40, 0), bucket.take(2 ** 40, 0)]).toEqual([0, 0]);
  });
});
