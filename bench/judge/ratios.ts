import { type FigureName, type Measurement, valuesOf } from "./figures.ts";
import { type Interval, median, medianInterval } from "./statistics.ts";

/** A sample median with its confidence interval. */
export interface Estimate extends Interval {
  readonly median: number;
}

export function estimate(values: readonly number[]): Estimate {
  return { median: median(values), ...medianInterval(values) };
}

/** Returns the ratio of a measurement to its reference for each repetition. */
export function ratios(
  measurement: Measurement,
  reference: Measurement,
  figure: FigureName,
): number[] {
  const values = valuesOf(measurement, figure);
  const others = valuesOf(reference, figure);
  return values.slice(0, others.length).map((value, at) => value / others[at]!);
}

export function findMeasurement(
  measurements: readonly Measurement[],
  what: string,
  subject: string,
): Measurement | undefined {
  return measurements.find((each) => each.what === what && each.subject === subject);
}
