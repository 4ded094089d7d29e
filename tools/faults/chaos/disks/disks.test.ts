import { describe, it } from "vitest";
import { sample } from "../../../checks/sample.js";
import { DISK_SCENARIOS } from "./every-scenario.js";
import { whyNot } from "./machine.js";

describe("a node process on a faulty disk", () => {
  for (const { group, name, needs, run } of sample(DISK_SCENARIOS, 14)) {
    it(`${group}: ${name}`, async ({ skip }) => {
      const reason = whyNot(needs);
      if (reason !== undefined) {
        console.log(`disk fault skipped (${name}): ${reason}`);
        skip(reason);
      }
      await run();
    }, 180_000);
  }
});
