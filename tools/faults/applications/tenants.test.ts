// @group long
import { join } from "node:path";
import { expect, it } from "vitest";
import { RELEASES } from "../../checks/compatibility/releases.mjs";
import { isWindows, skipAllIf } from "../../checks/platforms/skips.ts";
import { seed } from "../../checks/seed.ts";
import { isBeforeRelease } from "../../checks/thorough.ts";
import { ROOT } from "../../harness/index.ts";
import { buildOf, commitOf } from "../chaos/versions/old-build.ts";
import { drawPlan, withTenants } from "./plan.ts";
import { runPlan } from "./run.ts";
import { RULES, type Rule } from "./scene.ts";
import { LIB } from "./stage.ts";

skipAllIf(isWindows, "the simulated machine has Unix paths");

const seeds = isBeforeRelease ? 300 : 5;
/** The first run compiles the release. */
const timeout = 1_800_000;
/** 0.5.0 breaks these by itself. */
const brokenByOlder = ["neighbor", "turns", "progress", "stop", "rest"];

/** Runs new seeds, of which every fifth has three machines. Resolves to their findings under `rules`. */
async function findingsOf(libs: readonly string[], rules: readonly Rule[]): Promise<string[]> {
  const found: string[] = [];
  let completed = 0;
  for (let one = seed; one < seed + seeds; one++) {
    const { findings, counts } = await runPlan(withTenants(drawPlan(one), libs.length > 1), libs);
    for (const { rule, message } of findings)
      if (rules.includes(rule)) found.push(`seed ${one} breaks ${rule}: ${message}`);
    completed += counts["completed jobs"] ?? 0;
  }
  expect(completed).toBeGreaterThan(seeds);
  return found;
}

it("keeps group limits, schedules, deadlines and hooks exact", { timeout }, async () => {
  expect(await findingsOf([LIB], RULES)).toEqual([]);
});

it("does so while half of the processes run 0.5.0", { timeout }, async ({ skip }) => {
  const release = RELEASES.find(({ version }) => version === "0.5.0")!;
  const commit = await commitOf(release.commit, ROOT).catch(() => undefined);
  skip(commit === undefined, `needs commit ${release.commit}; run git fetch --unshallow`);
  const { root } = await buildOf(commit!, { root: ROOT, folder: join(ROOT, ".chaos", "versions") });
  const judged = RULES.filter((rule) => !brokenByOlder.includes(rule));
  expect(await findingsOf([LIB, join(root, "lib")], judged)).toEqual([]);
});
