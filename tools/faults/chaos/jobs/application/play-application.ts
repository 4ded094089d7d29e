import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "../../../../harness/index.ts";
import { buildLastRelease, MISSING_COMMIT } from "../../versions/old-build.ts";
import { Journal } from "../journal.ts";
import { type ApplicationOptions, JUDGED_MINUTES_MIN } from "./application-plan.ts";
import { applicationReport } from "./application-report.ts";
import { ApplicationRound } from "./application-round.ts";
import type { ShopEvent } from "./shop-events.ts";

/** Runs the round `application`, prints its report, and resolves to whether it has passed. */
export async function playApplication(
  planOptions: ApplicationOptions,
  { build, dir }: { readonly build: string; readonly dir: string },
): Promise<boolean> {
  const { seed, minutes } = planOptions;
  const oldBuild = await buildLastRelease();
  if (oldBuild === undefined) console.error(`skipping the upgrade: ${MISSING_COMMIT}`);
  const folder = join(dir, `jobs-${seed}-application-pid-${process.pid}`);
  mkdirSync(folder, { recursive: true });
  await new ApplicationRound({ planOptions, build, folder }).run(oldBuild);
  if (!reportApplication(folder)) {
    const target = build === ROOT ? "" : ` --build ${build}`;
    console.log(`data and journal: ${folder}`);
    console.log(
      `replay: npm run faults -- job-faults --round application --minutes ${minutes} --seed ${seed}${target}`,
    );
    return false;
  }
  const keepsJournal = minutes >= JUDGED_MINUTES_MIN;
  for (const part of keepsJournal ? ["data", "backups"] : ["."])
    rmSync(join(folder, part), { recursive: true });
  if (keepsJournal) console.log(`journal: ${folder}`);
  return true;
}

/** Judges the journal in `folder`, and returns whether its run has passed. */
export function reportApplication(folder: string): boolean {
  using journal = new Journal<ShopEvent>(folder);
  const entries = journal.read();
  const { summary, failures } = applicationReport(entries);
  console.log(
    [summary, ...failures, `the round has ${failures.length === 0 ? "passed" : "FAILED"}`].join(
      "\n",
    ),
  );
  return failures.length === 0;
}
