import type { BenchResult } from "../bench-result.ts";
import { valuesOf } from "./figures.ts";
import { type Estimate, estimate, findMeasurement, ratios } from "./ratios.ts";
import { quantile } from "./statistics.ts";
import { TARGETS, type Target } from "./targets.ts";

/** The median decides. A miss is within noise if the confidence interval includes the target. */
export type Verdict = "reached" | "missed, within noise" | "missed" | "not measured";

export interface Judgement {
  readonly target: Target;
  readonly verdict: Verdict;
  /** Absent if the target was not measured. */
  readonly value?: Estimate;
  /** Whether other processes used the machine during the run. */
  readonly isDisturbed: boolean;
}

/** Compares the figures of a run with the targets. */
export function judge(
  { scenarios }: Pick<BenchResult, "scenarios">,
  targets: readonly Target[] = TARGETS,
): readonly Judgement[] {
  return targets.map((target): Judgement => {
    const scenario = scenarios[target.scenario];
    const isDisturbed = (scenario?.disturbances.length ?? 0) > 0;
    const values = scenario === undefined ? [] : valuesFor(target, scenario.measurements);
    if (values.length === 0) return { target, verdict: "not measured", isDisturbed };
    const value = over(values, target);
    return { target, verdict: verdictOf(value, target.bound), value, isDisturbed };
  });
}

function valuesFor(
  { what, subject, to, figure }: Target,
  measurements: Parameters<typeof findMeasurement>[0],
): number[] {
  const measured = findMeasurement(measurements, what, subject);
  if (measured === undefined) return [];
  if (to === undefined) return valuesOf(measured, figure);
  const reference = findMeasurement(measurements, what, to);
  return reference === undefined ? [] : ratios(measured, reference, figure);
}

function over(values: readonly number[], target: Target): Estimate {
  if (target.over === undefined) return estimate(values);
  const value = target.over === "p99" ? quantile(values, 0.99) : Math.max(...values);
  return { median: value, low: value, high: value };
}

function verdictOf({ median, low, high }: Estimate, bound: Target["bound"]): Verdict {
  const isReached = (value: number) =>
    "atLeast" in bound ? value >= bound.atLeast : value < bound.below;
  if (isReached(median)) return "reached";
  return isReached(low) || isReached(high) ? "missed, within noise" : "missed";
}
