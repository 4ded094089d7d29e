import { describe, expect, it } from "vitest";
import { checkGroupOrder, checkRanOnce, scheduledRuns } from "./check-runs.ts";

const runsOf = (numbers: number[], dueMs?: number) =>
  numbers.map((number, startedMs) => ({ number, startedMs, waitedMs: 0, dueMs }));

describe("the checks of a queue's runs", () => {
  it.each([
    ["a lost job", [0, 1], "2 of 3 jobs ran, in 2 runs"],
    ["a repeated job", [0, 1, 1, 2], "3 of 3 jobs ran, in 4 runs"],
    ["a repeated job that hides a lost one", [0, 1, 1], "2 of 3 jobs ran, in 3 runs"],
  ])("refuse %s", (_, numbers, message) => {
    expect(() => checkRanOnce("peer", runsOf(numbers), 3)).toThrow(`peer: ${message}`);
  });

  it("allow any order between groups, but not within one", () => {
    checkGroupOrder("peer", runsOf([1, 3, 0, 2]).reverse(), 2);
    expect(() => checkGroupOrder("peer", runsOf([0, 3, 2, 1]), 2)).toThrow("job 1 ran after 3");
  });

  it("refuse a skipped due time, and ignore those outside the measurement", () => {
    const window = { schedules: 2, firstMs: 2_000, times: 1 };
    const outside = [...runsOf([0], 0), ...runsOf([1], 4_000)];
    const inside = runsOf([0, 1], 2_000);
    expect(scheduledRuns("peer", [...outside, ...inside], window)).toEqual(inside);
    expect(() => scheduledRuns("peer", [...outside, inside[0]], window)).toThrow("1 of 2 jobs");
  });
});
