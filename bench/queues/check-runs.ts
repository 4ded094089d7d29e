/** Checks that a queue did the work whose speed is reported. Each function throws if it did not. */
import { SCHEDULE_PERIOD_MS } from "../jobs/bench-queue.ts";
import type { JobRun } from "../jobs/job-calls.ts";

/** `count` different jobs must have run, each of them once. */
export function checkRanOnce(who: string, runs: readonly JobRun[], count: number): void {
  const jobs = new Set(runs.map(({ number, dueMs }) => `${number} ${dueMs}`)).size;
  if (jobs !== count || runs.length !== count)
    throw new Error(`${who}: ${jobs} of ${count} jobs ran, in ${runs.length} runs`);
}

/** The jobs of each group must have started in the order of their numbers. */
export function checkGroupOrder(who: string, runs: readonly JobRun[], groups: number): void {
  const latest = new Map<number, number>();
  for (const { number } of runs.toSorted((a, b) => a.startedMs - b.startedMs)) {
    const before = latest.get(number % groups) ?? -1;
    if (before > number) throw new Error(`${who}: job ${number} ran after ${before} of its group`);
    latest.set(number % groups, number);
  }
}

/** Returns the runs for `times` due times from `firstMs` on. Each schedule must have one for each. */
export function scheduledRuns(
  who: string,
  runs: readonly JobRun[],
  { schedules, firstMs, times }: Record<"schedules" | "firstMs" | "times", number>,
): JobRun[] {
  const endMs = firstMs + times * SCHEDULE_PERIOD_MS;
  const due = runs.filter(({ dueMs = 0 }) => dueMs >= firstMs && dueMs < endMs);
  checkRanOnce(who, due, schedules * times);
  return due;
}
