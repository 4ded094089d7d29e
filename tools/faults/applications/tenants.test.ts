// @group long
import { join } from "node:path";
import { expect, it } from "vitest";
import { isWindows, skipAllIf } from "../../checks/platforms/skips.ts";
import { seed } from "../../checks/seed.ts";
import { isBeforeRelease } from "../../checks/thorough.ts";
import { buildLastRelease, LAST_RELEASE, MISSING_COMMIT } from "../chaos/versions/old-build.ts";
import { drawPlan, withTenants } from "./plan.ts";
import { runPlan } from "./run.ts";
import { LIB } from "./stage.ts";

skipAllIf(isWindows, "the simulated machine has Unix paths");

const seeds = isBeforeRelease ? 300 : 5;
/** The first run compiles the release. */
const timeout = 1_800_000;

/** Runs new seeds, of which every fifth has three machines. Resolves to their findings. */
async function findingsOf(libs: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  let completed = 0;
  for (let one = seed; one < seed + seeds; one++) {
    const { findings, counts } = await runPlan(withTenants(drawPlan(one)), libs);
    for (const { rule, message } of findings) found.push(`seed ${one} breaks ${rule}: ${message}`);
    completed += counts["completed jobs"] ?? 0;
  }
  expect(completed).toBeGreaterThan(seeds);
  return found;
}

it("keeps group limits, schedules, deadlines and hooks exact", { timeout }, async () => {
  expect(await findingsOf([LIB])).toEqual([]);
});

it(`does so while half of the processes run ${LAST_RELEASE.version}`, { timeout }, async ({
  skip,
}) => {
  const checkout = await buildLastRelease();
  skip(checkout === undefined, MISSING_COMMIT);
  expect(await findingsOf([LIB, join(checkout!, "lib")])).toEqual([]);
});
