import type { ScenarioResult } from "../bench-result.ts";
import {
  FIGURES,
  type FigureName,
  type Measurement,
  mainFigure,
  TABLE_FIGURES,
  valuesOf,
} from "../judge/figures.ts";
import { type Estimate, estimate, findMeasurement, ratios } from "../judge/ratios.ts";
import { median, spread } from "../judge/statistics.ts";
import { percent, times } from "./text.ts";

export interface Table {
  readonly header: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** Tabulates medians, the main figure's spread, and its ratio to each reference. */
export function scenarioTable({
  references,
  measurements,
}: Pick<ScenarioResult, "references" | "measurements">): Table {
  const figures = TABLE_FIGURES.filter((name) =>
    measurements.some((measurement) => valuesOf(measurement, name).length > 0),
  );
  const compared = references.filter((reference) =>
    measurements.some(({ what, subject }) => {
      return subject !== reference && findMeasurement(measurements, what, reference) !== undefined;
    }),
  );
  const titles = figures.map((name) => FIGURES[name].title);
  const to = compared.map((reference) => `to ${reference}`);
  return {
    header: ["what", "subject", ...titles, ...to],
    rows: measurements.map((measurement) => [
      measurement.what,
      measurement.subject,
      ...figures.map((name) => cell(measurement, name)),
      ...compared.map((reference) =>
        references.includes(measurement.subject)
          ? ""
          : ratioCell(measurements, measurement, reference),
      ),
    ]),
  };
}

function cell(measurement: Measurement, name: FigureName): string {
  const values = valuesOf(measurement, name);
  if (values.length === 0) return "";
  const middle = FIGURES[name].text(median(values));
  const showsSpread = name === mainFigure(measurement) && values.length > 1 && median(values) > 0;
  return showsSpread ? `${middle} ±${percent(spread(values))}` : middle;
}

function ratioCell(
  measurements: readonly Measurement[],
  measurement: Measurement,
  to: string,
): string {
  const reference = findMeasurement(measurements, measurement.what, to);
  if (reference === undefined) return "";
  const compared = ratios(measurement, reference, mainFigure(measurement));
  // A reference can be too small to measure, like the CPU time of an idle timer.
  return compared.length === 0 || !compared.every(Number.isFinite)
    ? ""
    : withInterval(estimate(compared));
}

/** Formats an estimate as `0.61 (0.58-0.64)`, omitting an empty interval. */
function withInterval(
  { median: middle, low, high }: Estimate,
  text: (value: number) => string = times,
): string {
  return low === high ? text(middle) : `${text(middle)} (${text(low)}-${text(high)})`;
}
