import { describe, expect, it } from "vitest";
import { Backoff, backoffMs } from "./backoff.ts";

const policy = { firstMs: 50, maxMs: 1_000 };

describe("Backoff", () => {
  it("doubles the delay up to the maximum, and starts over after a reset", () => {
    const backoff = new Backoff(policy);
    const delays = Array.from({ length: 7 }, () => backoff.nextMs());
    expect(delays).toEqual([50, 100, 200, 400, 800, 1_000, 1_000]);
    expect(backoff.failures).toBe(7);
    backoff.reset();
    expect(backoff.nextMs()).toBe(50);
  });

  it("draws jitter from the upper half of the delay", () => {
    expect([0, 0.5].map((jitter) => new Backoff(policy, () => jitter).nextMs())).toEqual([
      25, 37.5,
    ]);
  });

  it("stays at the maximum after any number of failures", () => {
    expect(backoffMs(policy, 1e6)).toBe(1_000);
  });
});
