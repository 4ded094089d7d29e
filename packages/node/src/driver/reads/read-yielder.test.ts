import { nodeClock } from "@d-engine/storage";
import { describe, expect, it } from "vitest";
import { ReadYielder } from "./read-yielder.js";

describe("ReadYielder", () => {
  it("answers in the turn of the caller, and lets the loop turn under who never pauses", async () => {
    const pace = new ReadYielder(nodeClock);
    let turned = false;
    setImmediate(() => {
      turned = true;
    });
    let answers = 0;
    while (!turned) {
      expect(await pace.answer(answers)).toBe(answers);
      answers += 1;
    }
    expect(answers).toBeGreaterThan(1_000);
    expect(answers).toBeLessThanOrEqual(10_000);
  });

  it("lets thousands of callers wait for the same turn, then begins anew", async () => {
    const pace = new ReadYielder(nodeClock);
    const answers = Array.from({ length: 30_000 }, (_, at) => pace.answer(at));
    expect((await Promise.all(answers)).at(-1)).toBe(29_999);
    let atOnce = false;
    void pace.answer(1).then(() => {
      atOnce = true;
    });
    await Promise.resolve();
    await Promise.resolve();
    expect(atOnce).toBe(true);
  });
});
