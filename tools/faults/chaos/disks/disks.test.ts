import { describe, it } from "vitest";
import { DISK_SCENARIOS } from "./every-scenario.js";
import { whyNot } from "./machine.js";

// `npm run disk-faults` runs the longer ones, too.
describe("a node as a process, on a disk that fails", () => {
  for (const { number, name, needs, run } of DISK_SCENARIOS.filter(({ quick }) => quick)) {
    it(`scenario ${number}: ${name}`, async ({ skip }) => {
      const reason = whyNot(needs);
      if (reason !== undefined) {
        console.log(`disk fault skipped (${name}): ${reason}`);
        skip(reason);
      }
      await run();
    }, 180_000);
  }
});
