import { expect, it } from "vitest";
import { decodeTrend, encodeTrend, isFailing, RecentAttempts } from "./failure-trend.ts";

const counts = { waiting: 0, delayed: 0, active: 0, completed: 0, failed: 0 };
const hourMs = 3_600_000;

/** Each flush has a letter for each attempt, which names the job. A capital letter is a failure. */
function play(flushes: readonly string[], everyMs = 3_000) {
  let [trend, now, verdicts] = [decodeTrend([]), 0, ""];
  for (const flush of flushes) {
    const recent = new RecentAttempts();
    for (const job of flush) recent[job < "a" ? "failed" : "succeeded"](job.toLowerCase());
    now += everyMs;
    trend = decodeTrend(encodeTrend(recent.appliedTo(trend, now)));
    verdicts += isFailing(trend, { counts, backingOff: 1 }, now) ? "!" : ".";
  }
  return { trend, verdicts };
}

const times = (count: number, flush: string) => Array.from({ length: count }, () => flush);
const busy = "z".repeat(10_000);

it.each([
  { name: "two unlucky jobs", flushes: times(4, "ABABAB"), verdicts: "...." },
  { name: "three jobs that keep failing", flushes: times(3, "ABC"), verdicts: ".!!" },
  { name: "a minority of failures", flushes: times(4, "ABCDuvwxyz"), verdicts: "...." },
  { name: "jobs that succeed at last", flushes: ["AAaBBbCCc", "DDdEEe"], verdicts: ".." },
  {
    name: "a slow outage of a busy queue within a minute",
    flushes: [busy, ..."ABCDEF"],
    everyMs: 8_000,
    verdicts: "......!",
  },
  {
    name: "a share around a half",
    flushes: ["ABCDE", ...times(5, "ABCDuvwxyz")],
    verdicts: "!!!!!!",
  },
  {
    name: "a success between long backoffs",
    flushes: ["ABCDE", "z", "A"],
    everyMs: hourMs,
    verdicts: "!!!",
  },
  { name: "retries that succeed", flushes: ["ABCD".repeat(99), "abc", "D"], verdicts: "!.." },
  { name: "new jobs that succeed", flushes: ["ABC".repeat(999), "z".repeat(61)], verdicts: "!." },
  {
    name: "a success on the next day",
    flushes: ["ABCDE", "z", "F"],
    everyMs: 24 * hourMs,
    verdicts: "!..",
  },
])("judges $name", ({ flushes, everyMs, verdicts }) => {
  expect(play(flushes, everyMs).verdicts).toBe(verdicts);
});

it("keeps a verdict only while it is fresh, or jobs are left to retry", () => {
  const { trend } = play(["ABCDEFGHIJKLM"]);
  const at = (now: number, backingOff: number, others = {}) =>
    isFailing(trend, { counts: { ...counts, ...others }, backingOff }, now);
  expect([at(60_000, 0), at(9 * hourMs, 1), at(hourMs, 0, { active: 5 })]).toEqual([
    true,
    true,
    true,
  ]);
  expect(at(hourMs, 0, { delayed: 5 })).toBe(false);
  expect(trend.jobs).toHaveLength(8);
});
