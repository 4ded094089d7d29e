import { describe, expect, it } from "vitest";
import { countWork, stepsDone, workDone, workSince } from "./work.ts";

describe("countWork", () => {
  it("reports the work done since a given point, largest share first", () => {
    const before = workDone();
    const steps = stepsDone();
    countWork("reading keys", 5);
    countWork("encoding answers", 20);
    countWork("reading keys", 1);
    expect(workSince(before)).toEqual([
      ["encoding answers", 20],
      ["reading keys", 6],
    ]);
    expect(workSince(workDone())).toEqual([]);
    expect(stepsDone() - steps).toBe(26);
  });
});
