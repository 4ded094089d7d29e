import type { BenchResult, JobsResult, ScenarioResult, TableName } from "../bench-result.ts";
import { FIGURES, type FigureName, valuesOf } from "../judge/figures.ts";
import { findMeasurement, ratios } from "../judge/ratios.ts";
import { median, spread } from "../judge/statistics.ts";
import type { ScenarioName } from "../scenarios/index.ts";

/** One figure of the page for users, and the table cell of the results that it comes from. */
export interface Reading {
  readonly median: number;
  /** The range of the repetitions as a fraction of the median. */
  readonly spread: number;
  readonly source: ScenarioResult | JobsResult;
  /** Indexes into the source's measurements, or into the rows of its table. */
  readonly row: number;
  /** The title of the column. */
  readonly column: string;
}

/** A figure of one load in a scenario. */
export interface Load {
  readonly scenario: ScenarioResult;
  readonly what: string;
  readonly figure: FigureName;
}

function missing(what: string): never {
  throw new RangeError(
    `the results lack ${what}; docs/internals/benchmarking.md has the commands that measure it`,
  );
}

export function scenarioOf(result: BenchResult, name: ScenarioName): ScenarioResult {
  return result.scenarios[name] ?? missing(`the scenario ${name}`);
}

export function tableOf(result: BenchResult, name: TableName): JobsResult {
  return result[name] ?? missing(`the table of bench ${name}`);
}

/** Returns the loads of a scenario whose names match, in the order in which they were measured. */
export function loadsOf(scenario: ScenarioResult, pattern: RegExp, figure: FigureName): Load[] {
  const names = new Set(scenario.measurements.map(({ what }) => what));
  const found = [...names].filter((what) => pattern.test(what));
  if (found.length === 0) missing(`a load like ${pattern} in "${scenario.title}"`);
  return found.map((what) => ({ scenario, what, figure }));
}

function measurementOf({ scenario, what }: Load, subject: string) {
  const found = findMeasurement(scenario.measurements, what, subject);
  return found ?? missing(`${subject} for "${what}" in "${scenario.title}"`);
}

export function read(load: Load, subject: string): Reading {
  const measurement = measurementOf(load, subject);
  const values = valuesOf(measurement, load.figure);
  return {
    median: median(values),
    spread: spread(values),
    source: load.scenario,
    row: load.scenario.measurements.indexOf(measurement),
    column: FIGURES[load.figure].title,
  };
}

/** Returns the median ratio of two subjects. It is above 1 if `ours` is better, whatever the unit. */
export function advantage(load: Load, ours: string, theirs: string): number {
  const pair = [measurementOf(load, ours), measurementOf(load, theirs)] as const;
  const [first, second] = FIGURES[load.figure].better === "more" ? pair : [pair[1], pair[0]];
  return median(ratios(first, second, load.figure));
}

/** Returns the indexes and names of the matching rows in the table of jobs or steps. */
export function rowsOf(source: JobsResult, pattern: RegExp): { row: number; what: string }[] {
  const found = source.table.rows.flatMap(([what = ""], row) =>
    pattern.test(what) ? [{ row, what }] : [],
  );
  return found.length > 0 ? found : missing(`a row like ${pattern} in "${source.title}"`);
}

/** The cell of a subject that a row does not measure. */
export const NOT_MEASURED = "–";

/** Matches the median and the spread in a cell such as `2.6k ±18% (0.94×)`. */
const CELL_FIGURE = /^([\d.]+)([kM]?)(?: ±(\d+)%)?/;

/** Reads a cell of the table of jobs or steps. Their results keep only the formatted cells. */
export function readCell(
  source: JobsResult,
  row: number,
  column: string,
): Reading & { readonly ratio?: number } {
  const { header, rows } = source.table;
  const cell = rows[row]?.[header.indexOf(column)] ?? "";
  const [, digits, unit, range = 0] =
    CELL_FIGURE.exec(cell) ?? missing(`${column} for "${rows[row]?.[0]}" in "${source.title}"`);
  const scale = unit === "M" ? 1e6 : unit === "k" ? 1e3 : 1;
  const ratio = /\(([\d.]+)×\)/.exec(cell)?.[1];
  return {
    ...{ median: Number(digits) * scale, spread: Number(range) / 100, source, row, column },
    ...(ratio !== undefined && { ratio: Number(ratio) }),
  };
}

/** Returns what the pattern's group captures in a section's notes, such as a peer's version. */
export function noted({ title, notes }: ScenarioResult | JobsResult, pattern: RegExp): string {
  return pattern.exec(notes.join("\n"))?.[1] ?? missing(`a note like ${pattern} in "${title}"`);
}
