import { expect, it } from "vitest";
import { cronTimes } from "./cron-times.ts";
import { type Decision, decide, type Situation } from "./decide.ts";

const times = cronTimes("0 * * * *", "UTC");
const at = (hours: number, minutes = 0): number => Date.UTC(2026, 0, 1, hours, minutes);
const base = {
  isRunning: false,
  times,
  missed: "skip",
  graceMs: 60_000,
  quietMs: 0,
  isNewPlan: false,
  afterMs: 0,
} as const;
const done = (slotMs: number, fromMs = slotMs) => {
  return { slotMs, isDone: true, modRevision: 1, runs: [{ fromMs, toMs: slotMs }] };
};
const day = 24;
/**
 * A record with runs up to 4:00, plus tomorrow's 5:00 run, made by a process whose clock was a day
 * fast.
 */
const ahead = {
  ...done(at(day + 5)),
  runs: [...done(at(4), at(1)).runs, ...done(at(day + 5)).runs],
};

it.each<{ name: string; situation: Partial<Situation> & { nowMs: number }; decision: Decision }>([
  {
    name: "starts from the last due time without running it",
    situation: { record: undefined, nowMs: at(5, 30) },
    decision: { kind: "begin", slotMs: at(5) },
  },
  {
    name: "waits for the next scheduled time",
    situation: { record: done(at(5)), nowMs: at(5, 30) },
    decision: { kind: "wait", untilMs: at(6) },
  },
  {
    name: "runs when a time is due",
    situation: { record: done(at(5)), nowMs: at(6) },
    decision: { kind: "run", slotMs: at(6), isLate: false },
  },
  {
    name: "runs a time that is overdue by less than the grace period",
    situation: { record: done(at(5)), nowMs: at(6, 1) },
    decision: { kind: "run", slotMs: at(6), isLate: false },
  },
  {
    name: "skips a missed time",
    situation: { record: done(at(5)), nowMs: at(6, 2) },
    decision: { kind: "skip", slotMs: at(6) },
  },
  {
    name: "runs the latest missed time when missed is run",
    situation: { record: done(at(2)), nowMs: at(6, 2), missed: "run" },
    decision: { kind: "run", slotMs: at(6), isLate: true },
  },
  {
    name: "waits for the current run to finish",
    situation: { record: { ...done(at(5)), isDone: false }, nowMs: at(6), isRunning: true },
    decision: { kind: "wait", untilMs: undefined },
  },
  {
    name: "repeats an unfinished run when missed is run",
    situation: { record: { ...done(at(5)), isDone: false }, nowMs: at(5, 30), missed: "run" },
    decision: { kind: "run", slotMs: at(5), isLate: true },
  },
  {
    name: "does not repeat an unfinished run when missed is skip",
    situation: { record: { ...done(at(5)), isDone: false }, nowMs: at(5, 30) },
    decision: { kind: "wait", untilMs: at(6) },
  },
  {
    name: "does not repeat a time that a faster clock has already run",
    situation: { record: done(at(6)), nowMs: at(6) - 10 },
    decision: { kind: "wait", untilMs: at(7) },
  },
  {
    name: "runs on time even though a fast clock has already run later times",
    situation: { record: ahead, nowMs: at(5) },
    decision: { kind: "run", slotMs: at(5), isLate: false },
  },
  {
    name: "does not repeat the times that a fast clock ran early",
    situation: { record: ahead, nowMs: at(day + 5) },
    decision: { kind: "wait", untilMs: at(day + 6) },
  },
  {
    name: "ignores a skip recorded by a clock that was ahead",
    situation: {
      record: { ...done(at(4)), leftOut: { slotMs: at(5), atMs: at(day + 4) } },
      nowMs: at(5),
    },
    decision: { kind: "run", slotMs: at(5), isLate: false },
  },
  {
    name: "does not let a very slow clock run times from long before the first run",
    situation: { record: done(at(day + 5), at(1)), nowMs: at(0) },
    decision: { kind: "wait", untilMs: at(0) + 3_602_000 },
  },
  {
    name: "resumes after a quiet period when all recorded runs are in the future",
    situation: { record: done(at(day + 5)), nowMs: at(5), quietMs: 3_602_000 },
    decision: { kind: "run", slotMs: at(5), isLate: false },
  },
  {
    name: "starts over when the expression changes",
    situation: { record: done(at(2)), nowMs: at(5, 30), missed: "run", isNewPlan: true },
    decision: { kind: "begin", slotMs: at(5) },
  },
])("$name", ({ situation, decision }) => {
  expect(decide({ ...base, record: undefined, ...situation })).toEqual(decision);
});
