import { describe, expect, it } from "vitest";
import { findTimerLeak } from "./bounded-resources.ts";
import { findStorm, type IdlePeriod } from "./stability.ts";

const stretch: IdlePeriod = {
  durationMs: 1_000,
  nodes: 3,
  voters: 3,
  broken: 0,
  electionTimeoutMs: 500,
  heartbeatIntervalMs: 100,
  terms: 0,
  messages: 44,
};

describe("findStorm", () => {
  it("accepts heartbeats and their responses", () => {
    expect(findStorm(stretch)).toBeUndefined();
  });

  it.each([
    { name: "an election", change: { terms: 1 }, message: "the term rose by 1" },
    {
      name: "twice the expected messages",
      change: { messages: 88 },
      message: "88 messages among 3 nodes",
    },
  ])("reports $name", ({ change, message }) => {
    expect(findStorm({ ...stretch, ...change })).toContain(message);
  });

  it("tolerates the extra pre-vote messages that broken nodes send", () => {
    expect(findStorm({ ...stretch, broken: 1, messages: 84 })).toBeUndefined();
  });
});

describe("findTimerLeak", () => {
  it("reports leaked timers", () => {
    expect(findTimerLeak(44, 3, 2)).toBeUndefined();
    expect(findTimerLeak(45, 3, 2)).toContain("45 events are pending");
  });
});
