import { describe, expect, it } from "vitest";
import { decodeWriteCommand } from "../../../wire/codec/write-command-decoder.ts";
import { provisionalRevision, raiseCommand, restoredRevision } from "./restored-revision.ts";

const wallMs = 1_800_000_000_123;
const micros = wallMs * 1_000;
const gap = 1_000_000_000;

describe("restoredRevision", () => {
  it.each([
    ["a store that was never restored", 7, 0, wallMs, micros],
    ["a store that was restored a moment ago", micros - 1, 0, wallMs, micros],
    ["a revision that the clock has not passed", micros, 0, wallMs, micros + gap + 123_000],
    ["another store that is ahead", 7, micros + 5, wallMs, micros + 5 + gap + 123_000],
    ["a clock that started in 1970", 7, 0, 50_000, 7 + gap + 50_000_000],
    ["a clock before 1970", 7, 0, -1, 7 + gap],
    ["a clock centuries ahead", 7, 0, 9_000_000_000_001, 7 + gap + 1_000],
  ])("continues above %s", (_, revision, highestRevision, nowMs, expected) => {
    expect(restoredRevision(revision, { restoredAtMs: 1, highestRevision }, nowMs)).toBe(expected);
  });
});

describe("the members of a restored cluster", () => {
  it("start with a revision that does not overtake the clock", () => {
    expect([7, micros].map(provisionalRevision)).toEqual([7 + gap, micros + 1]);
  });

  it("raise only the provisional revision", () => {
    const origin = { restoredAtMs: 1, provisionalRevision: 7 + gap };
    expect(decodeWriteCommand(raiseCommand(7 + gap, origin, wallMs)!)).toEqual({
      kind: "begin",
      fromRevision: 7 + gap,
      toRevision: micros,
    });
    expect(raiseCommand(8 + gap, origin, wallMs)).toBeUndefined();
    expect(raiseCommand(0, { restoredAtMs: 1 }, wallMs)).toBeUndefined();
    expect(raiseCommand(0, undefined, wallMs)).toBeUndefined();
  });
});
