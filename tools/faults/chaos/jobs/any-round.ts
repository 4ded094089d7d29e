import { runFeatureRound } from "./features/process-stage.js";
import type { RoundOptions, RoundSetup } from "./participant-process.js";
import { type Api, NEIGHBOR_ROUNDS, ROUNDS } from "./plan.js";
import type { RoundReport } from "./round-report.js";
import { runRound } from "./run-round.js";
import { isSetback, SETBACK_ROUNDS } from "./setbacks/setback-plan.js";
import { runSetbackRound } from "./setbacks/setback-round.js";

export const ALL_ROUNDS = [...ROUNDS, ...NEIGHBOR_ROUNDS, "features", ...SETBACK_ROUNDS] as const;

/** Returns `undefined` if the API does not have this round. */
export function roundOptions(
  seed: number,
  api: Api,
  round: (typeof ALL_ROUNDS)[number],
  scale: "quick" | "full",
): RoundOptions | undefined {
  if (round === "features" || round === "crashes" || round === "steps")
    return api === "queue" ? { seed, round, scale } : undefined;
  return { seed, api, round, hasLongBlock: scale === "full" };
}

export function runAnyRound({ planOptions, ...site }: RoundSetup): Promise<RoundReport> {
  if (isSetback(planOptions)) return runSetbackRound({ ...site, planOptions });
  if (planOptions.round === "features") return runFeatureRound({ ...site, planOptions });
  return runRound({ ...site, planOptions });
}
