// @group long
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { CHECKS } from "./checks.ts";
import { HAS_SPIN, Verifier } from "./verifier.ts";

describe.concurrent("the model of data directories", { timeout: 300_000 }, () => {
  let verifier: Verifier;
  beforeAll(async () => {
    verifier = new Verifier();
    if (HAS_SPIN) await verifier.build();
  }, 300_000);
  beforeEach(({ skip }) => skip(!HAS_SPIN, "needs spin and gcc"));
  afterAll(() => verifier.remove());

  for (const { name, settings, properties, variants } of CHECKS) {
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
