import { runFeatureRound } from "./features/process-stage.ts";
import type { RoundOptions, RoundSetup } from "./participant-process.ts";
import { type Api, NEIGHBOR_ROUNDS, ROUNDS } from "./plan.ts";
import type { RoundReport } from "./round-report.ts";
import { runRound } from "./run-round.ts";
import { isSetback, SETBACK_ROUNDS } from "./setbacks/setback-plan.ts";
import { runSetbackRound } from "./setbacks/setback-round.ts";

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
