import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { isBeforeRelease } from "../../checks/before-release.js";
import { CHECKS } from "./checks.js";
import { HAS_SPIN, Verifier } from "./verifier.js";

/**
 * The model depends on neither the product nor the seed, so `test:faults` only shows that it still
 * compiles and finds violations. `npm run model` runs every check.
 */
const isComplete = isBeforeRelease || process.env.npm_lifecycle_event === "model";
const checks = CHECKS.filter(({ name }) => isComplete || name === "file copy");

const title = `the model of data directories${HAS_SPIN ? "" : " (skipped: needs spin and gcc)"}`;

describe.skipIf(!HAS_SPIN).concurrent(title, () => {
  let verifier: Verifier;
  beforeAll(async () => {
    verifier = new Verifier();
    await verifier.build(isComplete);
  });
  afterAll(() => verifier.remove());

  for (const { name, settings, properties, variants } of checks) {
    it(`${name}: keeps ${properties.join(", ")}`, async ({ annotate }) => {
      const { violated, states, trace } = await verifier.search(settings, properties);
      expect(violated, trace).toBeUndefined();
      await annotate(`${states} states`);
    });

    for (const { change, violates = "writesSurvive" } of variants) {
      const changed = Object.entries(change).map((setting) => setting.join("="));
      it(`${name}: violates ${violates} with ${changed.join(" ")}`, async ({ annotate }) => {
        const { violated, trace } = await verifier.search({ ...settings, ...change }, [violates]);
        expect(violated).toBe(violates);
        await annotate(trace);
      });
    }
  }
});
