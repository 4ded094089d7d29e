import type { CronTimes } from "./cron-times.ts";
import { type Span, wasRun } from "./run-times.ts";
import type { ScheduleRecord } from "./schedule-record.ts";

export interface Situation {
  /** The stored record, or `undefined` if no process has started the schedule yet. */
  readonly record: ScheduleRecord | undefined;
  /** Whether a run is in progress. */
  readonly isRunning: boolean;
  readonly nowMs: number;
  /** How long the record has been unchanged, as observed by this process. */
  readonly quietMs: number;
  readonly times: CronTimes;
  /**
   * Whether the record has a different cron expression or time zone, and this process has not
   * written its own yet.
   */
  readonly isNewPlan: boolean;
  /** This process ignores scheduled times up to and including this one. */
  readonly afterMs: number;
  readonly missed: "run" | "skip";
  readonly graceMs: number;
}

export type Decision =
  | { readonly kind: "begin"; readonly slotMs: number }
  | { readonly kind: "run"; readonly slotMs: number; readonly isLate: boolean }
  | { readonly kind: "skip"; readonly slotMs: number }
  /** Wait until the record changes or this time is reached. */
  | { readonly kind: "wait"; readonly untilMs: number | undefined };

/** Decides a process's next step for a schedule, based on what it knows. */
export function decide(situation: Situation): Decision {
  const { record, isRunning, nowMs, times, missed, graceMs, isNewPlan } = situation;
  const dueMs = times.latest(nowMs);
  const nextMs = nextOpen(record?.runs ?? [], times, nowMs);
  // Occurrences before the schedule first started do not count as missed.
  if (record === undefined) return { kind: "begin", slotMs: dueMs ?? nowMs };
  if (isRunning) return { kind: "wait", untilMs: undefined };
  if (isNewPlan) return { kind: "begin", slotMs: dueMs ?? nowMs };
  if (dueMs !== undefined && isOpen(record, dueMs, situation)) {
    const waitMs = quietWantedMs(record, dueMs, situation) - situation.quietMs;
    if (waitMs > 0) {
      return {
        kind: "wait",
        untilMs: Math.min(nowMs + waitMs, nextMs ?? Number.POSITIVE_INFINITY),
      };
    }
    const isLate = nowMs - dueMs > graceMs;
    if (isLate && missed === "skip") return { kind: "skip", slotMs: dueMs };
    return { kind: "run", slotMs: dueMs, isLate };
  }
  if (!record.isDone && missed === "run") {
    return { kind: "run", slotMs: record.slotMs, isLate: true };
  }
  return { kind: "wait", untilMs: nextMs };
}

/** Returns the next occurrence, skipping any that a process with a fast clock has already run. */
export function nextOpen(
  runs: readonly Span[],
  times: CronTimes,
  nowMs: number,
): number | undefined {
  let next = times.next(nowMs);
  for (const { fromMs, toMs } of runs) {
    if (next !== undefined && fromMs <= next && next <= toMs) next = times.next(toMs);
  }
  return next;
}

/** Whether the due occurrence is still pending: neither run nor skipped. */
function isOpen(
  { runs, leftOut }: ScheduleRecord,
  dueMs: number,
  { nowMs, afterMs }: Situation,
): boolean {
  if (dueMs <= afterMs || wasRun(runs, dueMs)) return false;
  // Ignore a skip record with a future timestamp, because the writer's clock was wrong.
  if (leftOut && dueMs <= leftOut.slotMs && isPast(leftOut, nowMs)) return false;
  const [first] = runs;
  return first === undefined || dueMs > first.toMs || first.fromMs > nowMs;
}

/**
 * Returns how long the record must stay unchanged before this process starts a run. If all recorded
 * runs are in the future, either the clocks that recorded them were fast or ours is slow. If ours
 * is slow, another process will soon run the next occurrence, so wait for it.
 */
function quietWantedMs(
  { runs, leftOut }: ScheduleRecord,
  dueMs: number,
  { times, nowMs }: Situation,
): number {
  const [first] = runs;
  if (first === undefined || dueMs > first.fromMs) return 0;
  // A process whose clock agrees with ours has already waited.
  if (leftOut && isPast(leftOut, nowMs)) return 0;
  const nextMs = times.next(first.toMs) ?? first.toMs;
  return Math.min(nextMs - first.toMs, quietMsMax) + quietMarginMs;
}

function isPast({ atMs }: { readonly atMs: number }, nowMs: number): boolean {
  return atMs <= nowMs + skewMsMax;
}

/** Maximum expected clock skew within a cluster. */
const skewMsMax = 5_000;
const quietMsMax = 2 * 3_600_000;
const quietMarginMs = 2_000;
