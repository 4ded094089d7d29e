import type { BenchResult, ScenarioResult } from "../bench-result.ts";
import { SCENARIOS, type ScenarioName } from "../scenarios/index.ts";
import { FIGURES, type FigureName, type Measurement, mainFigure, valuesOf } from "./figures.ts";
import { type Estimate, estimate, findMeasurement, ratios } from "./ratios.ts";

/** Smaller changes are ignored, even if statistically significant. */
const changeMin = 0.1;

export interface Change {
  readonly scenario: ScenarioName;
  readonly what: string;
  readonly subject: string;
  readonly figure: FigureName;
  /** Ratios to the raw limit, or to the subject's other reference. */
  readonly before: Estimate;
  readonly after: Estimate;
  readonly verdict: "slower" | "faster" | "same";
  /** Whether other processes used the machine during either run. */
  readonly isDisturbed: boolean;
}

/**
 * Compares two runs, possibly from different machines, by each figure's ratio to its reference. A
 * figure has changed if the confidence intervals do not overlap and the medians differ by 10%. With
 * five repetitions, about one ratio in 200 is a false positive.
 */
export function compareResults(before: BenchResult, after: BenchResult): readonly Change[] {
  return (Object.keys(SCENARIOS) as ScenarioName[]).flatMap((scenario) => {
    const older = before.scenarios[scenario];
    const newer = after.scenarios[scenario];
    if (older === undefined || newer === undefined) return [];
    return newer.measurements.flatMap((measured) => {
      const { what, subject } = measured;
      const known = findMeasurement(older.measurements, what, subject);
      if (known === undefined || !isOurs(newer, subject)) return [];
      // A ratio cannot be compared with an absolute figure.
      if (hasReference(older) !== hasReference(newer)) return [];
      const isDisturbed = older.disturbances.length + newer.disturbances.length > 0;
      return figuresToCompare(measured).map((figure): Change => {
        const a = estimate(relative(older, known, figure));
        const b = estimate(relative(newer, measured, figure));
        const verdict = verdictOf(a, b, figure);
        return { scenario, what, subject, figure, before: a, after: b, verdict, isDisturbed };
      });
    });
  });
}

function isOurs({ references }: ScenarioResult, subject: string): boolean {
  return !references.includes(subject) && !/^(?:anti)?etcd/.test(subject);
}

function hasReference({ references, measurements }: ScenarioResult): boolean {
  return measurements.some(({ subject }) => subject === references[0]);
}

function figuresToCompare(measured: Measurement): readonly FigureName[] {
  const main = mainFigure(measured);
  const hasCpu = main !== "cpuMicros" && valuesOf(measured, "cpuMicros").length > 0;
  return hasCpu ? [main, "cpuMicros"] : [main];
}

/** Returns ratios to the first reference, preferring its measurement of the same load. */
function relative(
  { references, measurements }: ScenarioResult,
  measured: Measurement,
  figure: FigureName,
): number[] {
  const [limit] = references;
  if (limit === undefined) return valuesOf(measured, figure);
  const reference =
    findMeasurement(measurements, measured.what, limit) ??
    measurements.find((each) => each.subject === limit && valuesOf(each, figure).length > 0);
  return reference === undefined ? valuesOf(measured, figure) : ratios(measured, reference, figure);
}

function verdictOf(before: Estimate, after: Estimate, figure: FigureName): Change["verdict"] {
  const isMore = after.low > before.high && after.median > before.median * (1 + changeMin);
  const isLess = after.high < before.low && after.median < before.median * (1 - changeMin);
  if (!isMore && !isLess) return "same";
  return isMore === (FIGURES[figure].better === "more") ? "faster" : "slower";
}
