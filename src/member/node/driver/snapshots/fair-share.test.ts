import { expect, it } from "vitest";
import type { Clock } from "../../../../base/ports/clock.ts";
import { FairShare } from "./fair-share.ts";

/** Simulates a node whose event-loop iterations each take `turnMs` and serve `asked` requests. */
function nodeWithTurns(turnMs: number, asked: number, urgency = 0) {
  let nowMs = 0;
  let activity = 0;
  const clock: Clock = {
    nowMs: () => nowMs,
    wallMs: () => nowMs,
    setTimer: (delayMs, callback) => {
      nowMs += delayMs;
      activity += asked;
      queueMicrotask(callback);
      return { cancel: () => undefined };
    },
    defer: (callback) => {
      nowMs += turnMs;
      activity += asked;
      queueMicrotask(callback);
    },
  };
  const share = new FairShare(
    clock,
    () => activity,
    () => urgency,
  );
  /** Runs one piece of work, yields, and returns how long other work had the event loop. */
  const piece = async (workMs: number, diskMs = 0): Promise<number> => {
    share.begin();
    nowMs += workMs;
    share.end();
    const endedMs = nowMs;
    nowMs += diskMs;
    await share.turn();
    return nowMs - endedMs;
  };
  return piece;
}

it("FairShare leaves a busy node three times as much time for other work as it takes for snapshots", async () => {
  const piece = nodeWithTurns(0.01, 1);
  for (let n = 0; n < 100; n++) expect(await piece(2)).toBeCloseTo(6);
});

it("FairShare also yields to reads, which it can detect only from elapsed time", async () => {
  const piece = nodeWithTurns(1, 0);
  for (let n = 0; n < 100; n++) expect(await piece(2)).toBeCloseTo(6);
});

it("FairShare counts a long event-loop iteration and disk waits toward its pause", async () => {
  expect(await nodeWithTurns(6, 1)(2)).toBe(6);
  expect(await nodeWithTurns(1, 1)(2, 5)).toBe(6);
});

it("FairShare stops pausing after forty units of work with no request in between", async () => {
  const piece = nodeWithTurns(0.01, 0);
  for (let n = 1; n < 40; n++) expect(await piece(2)).toBeCloseTo(6);
  expect(await piece(2)).toBeCloseTo(0.01);
});

it("FairShare does not mistake a disk wait for request activity", async () => {
  const piece = nodeWithTurns(0.01, 0);
  for (let n = 1; n < 40; n++) await piece(2, 5);
  expect(await piece(2, 5)).toBeCloseTo(5.01);
});

it("FairShare makes progress when the clock is frozen, as in a simulation", async () => {
  expect(await nodeWithTurns(0, 1)(0)).toBe(0);
});

it("FairShare caps the pause after one slow unit of work", async () => {
  expect(await nodeWithTurns(0.01, 1)(5_000)).toBeCloseTo(100);
});

it.each([
  { urgency: 1, othersMs: 6 },
  { urgency: 2, othersMs: 3 },
  { urgency: 1_000, othersMs: 2 },
])("FairShare pauses less when the work is overdue (urgency $urgency)", async (row) => {
  const piece = nodeWithTurns(0.01, 1, row.urgency);
  for (let n = 0; n < 100; n++) expect(await piece(2)).toBeCloseTo(row.othersMs);
});
