import { describe, expect, it } from "vitest";
import { nodeClock } from "../../../../store/storage/node/node-clock.ts";
import { ReadYielder } from "./read-yielder.ts";

describe("ReadYielder", () => {
  it("resolves immediately, but yields to the event loop in a tight read loop", async () => {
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

  it("lets thousands of callers share one yield, then resets its read count", async () => {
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
