import { describe, expect, it } from "vitest";
import { Latencies } from "./latencies.ts";
import { LatencyHistogram } from "./latency-histogram.ts";

describe("Latencies", () => {
  it("measures each batch's time to durability, even when several batches are reported together", () => {
    const latencies = new Latencies();
    latencies.written(1, 0);
    latencies.written(2, 3);
    latencies.written(4, 5);
    expect(latencies.diskWaitMs(9)).toBe(9);
    latencies.persisted(3, 10);
    expect(latencies.readings().sync).toMatchObject({ count: 2, sumMs: 17 });
    expect(latencies.diskWaitMs(25)).toBe(20);
    latencies.persisted(4, 30);
    expect(latencies.diskWaitMs(40)).toBe(0);
  });

  it("counts each committed entry once, and none after losing leadership", () => {
    const latencies = new Latencies();
    latencies.proposed(10, 3, 0);
    latencies.proposed(12, 2, 1);
    latencies.committed(11, 4, 4);
    expect(latencies.readings().commit).toMatchObject({ count: 3, sumMs: 12 });
    latencies.deposed();
    latencies.committed(12, 1, 100);
    expect(latencies.readings().commit.count).toBe(3);
  });

  it("measures commit-to-apply time in any role, across time slices", () => {
    const latencies = new Latencies();
    latencies.committed(10, 10, 0);
    latencies.committed(12, 2, 5);
    latencies.applied(9, 6);
    expect(latencies.readings().apply.count).toBe(0);
    latencies.applied(12, 7);
    expect(latencies.readings().apply).toMatchObject({ count: 12, sumMs: 74 });
  });
});

describe("LatencyHistogram", () => {
  it("counts a duration in the first bucket that fits, and in no bucket if it exceeds every bound", () => {
    const histogram = new LatencyHistogram();
    histogram.observe(0.1);
    histogram.observe(0.11, 2);
    histogram.observe(1e9);
    const { buckets, count } = histogram.reading();
    expect(buckets[0]).toEqual([0.1, 1]);
    expect(buckets[1]).toEqual([0.2, 3]);
    expect(buckets.at(-1)?.[1]).toBe(3);
    expect(buckets.at(-1)?.[0]).toBeGreaterThan(30_000);
    expect(count).toBe(4);
  });
});
