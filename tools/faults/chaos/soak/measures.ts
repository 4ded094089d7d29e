import type { Usage } from "./read-usage.js";
import { type Growth, growthOf, median, type Point, pointsOf } from "./trend.js";

/** The trend of one quantity over the second half of a run. */
export interface Measure {
  readonly what: string;
  readonly unit: string;
  /** The median value. */
  readonly level: number;
  readonly growth: Growth;
  /** The maximum allowed growth per hour. */
  readonly bound: number;
}

export type About = Pick<Measure, "what" | "unit" | "bound">;

export interface Quantity<Line> extends About {
  readonly of: (line: Line) => number | undefined;
}

const mebibyte = 1024 * 1024;

/** Excludes V8's reserved heap, which fluctuates by about 10 MiB. */
export const OUTSIDE_HEAP: Quantity<Usage> = {
  what: "memory outside the heap",
  unit: "MiB",
  bound: 8,
  of: outsideHeap,
};

export const PROCESS_QUANTITIES: readonly Quantity<Usage>[] = [
  // At 200 calls per second, leaking one pointer per call exceeds 5 MiB per hour.
  { what: "live memory", unit: "MiB", bound: 3, of: (line) => inMebibytes(line.liveBytes) },
  // V8 compiles and discards up to 2 MiB in ten minutes, which would drown out a small leak.
  { what: "compiled code", unit: "MiB", bound: 12, of: (line) => inMebibytes(line.codeBytes) },
  OUTSIDE_HEAP,
  { what: "descriptors", unit: "", bound: 4, of: ({ descriptors }) => descriptors },
];

/** Leaves out the quantities that have too few samples. */
export function measureAll<Line extends { readonly atS: number }>(
  quantities: readonly Quantity<Line>[],
  owner: string,
  groups: readonly (readonly Line[])[],
  select = (points: Point[]) => points,
): Measure[] {
  return quantities.flatMap(({ of, what, unit, bound }) => {
    const points = groups.map((lines) => select(pointsOf(lines, of)));
    return measure({ what: `${what} of ${owner}`, unit, bound }, ...points) ?? [];
  });
}

export function measure(about: About, ...groups: (readonly Point[])[]): Measure | undefined {
  const growth = growthOf(...groups);
  if (growth === undefined) return undefined;
  return { ...about, level: median(groups.flat().map(({ value }) => value)), growth };
}

/** Describes each quantity that grows too fast. */
export function excessesOf(measures: readonly Measure[]): string[] {
  return measures.filter(grows).map(describe);
}

/** Whether growth exceeds the limit and its confidence interval lies above zero. */
function grows({ growth, bound }: Measure): boolean {
  return growth.perHour > bound && growth.least > 0;
}

function describe({ what, unit, growth, bound }: Measure): string {
  const grown = `${growth.perHour.toFixed(1)} ${unit}`.trim();
  return `${what} grows by ${grown} an hour; the limit is ${bound}`;
}

/** Formats a measure as a row of a table. */
export function rowOf({ what, unit, level, growth, bound }: Measure): string {
  const signed = (value: number): string => `${value < 0 ? "" : "+"}${value.toFixed(1)}`;
  const interval = `${signed(growth.least)} to ${signed(growth.most)}`;
  const trend = `${signed(growth.perHour)} ${unit}`.trim();
  return `${what.padEnd(36)} ${level.toFixed(1).padStart(7)}; in an hour ${trend} (${interval}; at most ${bound})`;
}

function outsideHeap({ anonymousBytes, heapTotalBytes }: Usage): number | undefined {
  return anonymousBytes === undefined ? undefined : inMebibytes(anonymousBytes - heapTotalBytes);
}

export function inMebibytes(bytes: number | undefined): number | undefined {
  return bytes === undefined ? undefined : bytes / mebibyte;
}
