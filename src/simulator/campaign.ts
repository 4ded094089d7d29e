import type { Violation } from "./checkers/witness.ts";
import { runPlan } from "./run-plan.ts";
import { runInWorkers, type SeedWork } from "./seed-workers.ts";
import { drawDirectoryPlan } from "./swarm/directory-plan.ts";
import { drawPlan } from "./swarm/draw-plan.ts";

/** The plan generators, by `--focus` name. */
export const PLANS = { all: drawPlan, directories: drawDirectoryPlan } as const;
export type Focus = keyof typeof PLANS;

export interface SeedOutcome {
  readonly seed: number;
  readonly violation: Violation | undefined;
  readonly eventHash: string;
  readonly simulatedMs: number;
  readonly operations: number;
  readonly coverage: readonly (readonly [string, number])[];
}

export interface CampaignOptions extends Omit<SeedWork<SeedOutcome>, "args"> {
  /** @defaultValue "all" */
  readonly focus?: Focus;
}

/** Runs one seed in this process. */
export async function runSeed(seed: number, focus: Focus = "all"): Promise<SeedOutcome> {
  const result = await runPlan(PLANS[focus](seed));
  return {
    seed,
    violation: result.violation,
    eventHash: result.eventHash,
    simulatedMs: result.simulatedMs,
    operations: result.counts?.answered ?? 0,
    coverage: [...result.coverage],
  };
}

/** Runs seeds until `next` returns none, and waits for them. With one job, they run in this process. */
export async function runCampaign(options: CampaignOptions): Promise<void> {
  const { jobs, next, onOutcome, focus = "all" } = options;
  if (jobs > 1) return await runInWorkers({ ...options, args: ["--worker", "--focus", focus] });
  for (let seed = next(); seed !== undefined; seed = next()) onOutcome(await runSeed(seed, focus));
}
