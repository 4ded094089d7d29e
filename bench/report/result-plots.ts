import type { ScenarioResult } from "../bench-result.js";
import { type FigureName, type Measurement, valuesOf } from "../judge/figures.js";
import { median } from "../judge/statistics.js";
import type { ScenarioName } from "../scenarios/index.js";
import { drawPlot, type Series } from "./plot.js";
import { millis, rate } from "./text.js";

/** A plot for the docs. `name` is its file name without the extension. */
export interface ResultPlot {
  readonly name: string;
  readonly scenario: ScenarioName;
  readonly title: string;
  readonly svg: string;
}

interface Plotted {
  readonly scenarios: Partial<Record<ScenarioName, Pick<ScenarioResult, "measurements">>>;
}

const plotted = [
  { scenario: "single-node", where: "one node" },
  { scenario: "cluster", where: "three nodes, embedded" },
  { scenario: "client", where: "three nodes, through the client" },
] as const satisfies readonly { readonly scenario: ScenarioName; readonly where: string }[];

const percentiles = [
  { tick: "50", figure: "p50Ms" },
  { tick: "90", figure: "p90Ms" },
  { tick: "99", figure: "p99Ms" },
  { tick: "99.9", figure: "p999Ms" },
  { tick: "100", figure: "maxMs" },
] as const satisfies readonly { readonly tick: string; readonly figure: FigureName }[];

/** Plots throughput by caller count, and latency at a fixed rate, for the put scenarios. */
export function resultPlots({ scenarios }: Plotted): ResultPlot[] {
  return plotted.flatMap(({ scenario, where }) => {
    const measurements = scenarios[scenario]?.measurements ?? [];
    const plots = [throughput(measurements, where), latencies(measurements, where)];
    const names = [`${scenario}-throughput`, `${scenario}-latency`];
    return plots.flatMap((plot, at) =>
      plot === undefined ? [] : [{ name: names[at]!, scenario, ...plot }],
    );
  });
}

function throughput(measurements: readonly Measurement[], where: string) {
  const callers = distinct(measurements, /^put, (\d+) callers?$/);
  if (callers.length < 2) return undefined;
  const whats = callers.map((count) => `put, ${count} caller${count === 1 ? "" : "s"}`);
  const title = `Durable puts per second, ${where}`;
  const series = seriesOf(measurements, (subject) =>
    whats.map((what) => figure(measurements, what, subject, "perSecond")),
  );
  const axes = { ticks: callers.map(String), xTitle: "callers", yTitle: "per s", yText: rate };
  return { title, svg: drawPlot({ title, ...axes, series }) };
}

function latencies(measurements: readonly Measurement[], where: string) {
  const [perSecond] = distinct(measurements, /^put, (\d+) each second$/);
  if (perSecond === undefined) return undefined;
  const what = `put, ${perSecond} each second`;
  const title = `Latency of a durable put at ${perSecond} each second, ${where}`;
  const series = seriesOf(measurements, (subject) =>
    percentiles.map((each) => figure(measurements, what, subject, each.figure)),
  );
  const ticks = percentiles.map(({ tick }) => tick);
  const axes = { ticks, xTitle: "percentile", yTitle: "ms", yText: millis };
  return { title, svg: drawPlot({ title, ...axes, series }) };
}

function distinct(measurements: readonly Measurement[], pattern: RegExp): number[] {
  const found = measurements.flatMap(({ what }) => pattern.exec(what)?.[1] ?? []);
  return [...new Set(found.map(Number))].sort((a, b) => a - b);
}

function seriesOf(
  measurements: readonly Measurement[],
  points: (subject: string) => readonly (number | undefined)[],
): Series[] {
  return [...new Set(measurements.map(({ subject }) => subject))]
    .map((name) => ({ name, points: points(name) }))
    .filter((series) => series.points.some((value) => value !== undefined));
}

function figure(
  measurements: readonly Measurement[],
  what: string,
  subject: string,
  name: FigureName,
): number | undefined {
  const found = measurements.find((each) => each.what === what && each.subject === subject);
  const values = found === undefined ? [] : valuesOf(found, name);
  return values.length === 0 ? undefined : median(values);
}
