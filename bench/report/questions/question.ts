import type { JobsResult } from "../../bench-result.ts";
import type { Panel } from "../bar-chart.ts";
import { NOT_MEASURED, type Reading, readCell } from "../readings.ts";
import { percent } from "../text.ts";

/** One section of the page for users. */
export interface Question {
  /** Identifies the section, and names its chart's file. */
  readonly name: string;
  readonly heading: string;
  readonly answer: readonly string[];
  /** The title of the table's first column. */
  readonly corner: string;
  readonly rows: readonly Row[];
  /** Gives each product a row and each test a column. A product's ratio has the product's name. */
  readonly isByProduct?: true;
  /** Left out if the table is small enough to take in at once. */
  readonly chart?: { readonly title: string; readonly panels: readonly Panel[] };
  readonly method: readonly string[];
  /** The settings and the durability of each peer. */
  readonly settings?: readonly string[];
}

/** One test. The keys of `ours`, `theirs` and `ratios` become the table's columns. */
export interface Row {
  readonly label: string;
  readonly ours: Readonly<Record<string, Reading>>;
  readonly theirs: Readonly<Record<string, Reading>>;
  /** A ratio above 1 means that d-engine is better. */
  readonly ratios: Readonly<Record<string, number>>;
}

/** Reads a row for `isByProduct`. `names` maps columns to products. Those without a figure are left out. */
export function productRow(
  source: JobsResult,
  row: number,
  label: string,
  names: Record<"ours" | "theirs", Readonly<Record<string, string>>>,
): Row {
  const { header, rows } = source.table;
  const [ours, theirs] = [names.ours, names.theirs].map((columns) =>
    Object.entries(columns)
      .filter(([column]) => (rows[row]![header.indexOf(column)] ?? NOT_MEASURED) !== NOT_MEASURED)
      .map(([column, name]) => [name, readCell(source, row, column)] as const),
  );
  const ratios = [...ours!, ...theirs!].flatMap(([name, { ratio }]) =>
    ratio === undefined ? [] : [[name, ratio]],
  );
  return {
    label,
    ours: Object.fromEntries(ours!),
    theirs: Object.fromEntries(theirs!),
    ratios: Object.fromEntries(ratios),
  };
}

/** Formats a reading with two significant digits, because the repetitions agree on no more. */
export function figure(reading: Reading | undefined): string {
  if (reading === undefined) throw new RangeError("the results lack a figure that the page quotes");
  return reading.median.toLocaleString("en", { maximumSignificantDigits: 2 });
}

export function ratioText(ratio: number): string {
  return ratio.toFixed(ratio >= 10 ? 0 : ratio >= 0.995 ? 1 : 2);
}

/** Whether the table shows this ratio as less than 1. */
export function isLoss(ratio: number): boolean {
  return Number(ratioText(ratio)) < 1;
}

/** Puts a ratio into words, so that a sentence stays true for another run. */
export function comparedTo(peer: string, ratio: number): string {
  if (isLoss(ratio)) return `slower than ${peer}`;
  return ratio < 1.1 ? `about as fast as ${peer}` : `faster than ${peer}`;
}

/** Says in how many rows a column of ratios is below 1. The text follows the subject's name. */
export function lossesIn(rows: readonly Row[], column: string, peer: string): string {
  const ratios = rows.flatMap((row) => row.ratios[column] ?? []);
  const lost = ratios.filter(isLoss).length;
  if (lost === 0) return `is at least as fast as ${peer} in all ${ratios.length} tests`;
  const count = lost === ratios.length ? "all" : `${lost} of the`;
  const worst = percent(Math.min(...ratios));
  return `is slower than ${peer} in ${count} ${ratios.length} tests, and is only ${worst} as fast in the worst case`;
}

export function panelOf({ label, ours, theirs }: Row): Panel {
  const bars = (readings: Row["ours"], isOurs: boolean) =>
    Object.entries(readings).map(([name, reading]) => {
      return { name, value: reading.median, text: figure(reading), isOurs };
    });
  return { title: label, bars: [...bars(ours, true), ...bars(theirs, false)] };
}

/** Returns the last row whose label matches. Loads are measured in rising order, so it is the largest. */
export function lastRow(rows: readonly Row[], pattern: RegExp): Row {
  const found = rows.filter(({ label }) => pattern.test(label)).at(-1);
  if (found === undefined) throw new RangeError(`the results lack a test like ${pattern}`);
  return found;
}

/** Returns the part of a label such as `50 callers`. */
export function callersOf({ label }: Row): string {
  return /\d[\d,]* callers?/.exec(label)![0];
}

/** Capitalizes the name of a load, and groups the digits of its numbers. */
export function labelOf(what: string): string {
  const grouped = what.replace(/\d{4,}/g, (digits) => Number(digits).toLocaleString("en"));
  return grouped.charAt(0).toUpperCase() + grouped.slice(1);
}
