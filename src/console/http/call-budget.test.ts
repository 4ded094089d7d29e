import { describe, expect, it } from "vitest";
import { CallBudget } from "./call-budget.ts";

describe("CallBudget", () => {
  it("allows a burst of 60 calls, then 20 per second", () => {
    let nowMs = 0;
    const budget = new CallBudget(() => nowMs);
    const taken = (): number => {
      for (let count = 0; ; count++) {
        try {
          budget.takeCall();
        } catch (error) {
          expect(error).toMatchObject({ code: "RATE_LIMITED", retryAfterMs: 1_000 });
          return count;
        }
      }
    };
    expect(taken()).toBe(60);
    nowMs += 1_000;
    expect(taken()).toBe(20);
    nowMs += 3_600_000;
    expect(taken()).toBe(60);
  });
});
