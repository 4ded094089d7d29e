import { calmLoads, cpuPerCall } from "./calls.js";
import { livesOf } from "./lives.js";
import type { NodeLine, SoakLine } from "./soak-lines.js";
import { type Growth, growthOf, median, type Point } from "./trend.js";

/** How something went in the second half of a run. */
export interface Measure {
  readonly what: string;
  readonly unit: string;
  /** The middle value. */
  readonly level: number;
  readonly growth: Growth;
  /** Of the growth in an hour. */
  readonly bound: number;
}

export interface SoakVerdict {
  /** One for each broken promise, and for whatever grows. */
  readonly problems: readonly string[];
  /** None when the run was too short to say. */
  readonly measures: readonly Measure[];
}

type About = Pick<Measure, "what" | "unit" | "bound">;

interface NodeQuantity extends About {
  readonly of: (line: NodeLine) => number | undefined;
}

const mebibyte = 1024 * 1024;
/** A half of less says nothing of an hour: a purge comes every two minutes. */
const judgedMinutesMin = 10;

const nodeQuantities: readonly NodeQuantity[] = [
  // At 200 calls a second one leaked pointer a call is more than five.
  { what: "live memory", unit: "MiB", bound: 3, of: (line) => inMebibytes(line.liveBytes) },
  // What V8 keeps in reserve goes up and down by ten, and is no part of this.
  { what: "memory outside the heap", unit: "MiB", bound: 8, of: outsideHeap },
  { what: "descriptors", unit: "", bound: 4, of: ({ descriptors }) => descriptors },
  { what: "disk", unit: "MiB", bound: 4, of: (line) => inMebibytes(line.diskBytes) },
];
/** In percent of what it was. */
const latencyBound = 50;
const cpuBound = 30;

/** Judges the record of a run: what it was found guilty of, and whether anything grew with time. */
export function judgeSoak(lines: readonly SoakLine[]): SoakVerdict {
  const found = lines.filter((line) => line.kind === "found").map(({ problem }) => problem);
  if (!lines.some(({ kind }) => kind === "end")) found.push("the run did not come to its end");
  const measures = measuresOf(lines);
  return { problems: [...found, ...measures.filter(grows).map(describe)], measures };
}

/** More than it may, and surely at all. */
function grows({ growth, bound }: Measure): boolean {
  return growth.perHour > bound && growth.least > 0;
}

function describe({ what, unit, growth, bound }: Measure): string {
  const grown = `${growth.perHour.toFixed(1)} ${unit}`.trim();
  return `${what} grows by ${grown} an hour, at most ${bound} is allowed`;
}

/** Of the second half only: at first memory, caches and logs fill up to their bounds. */
function measuresOf(lines: readonly SoakLine[]): readonly Measure[] {
  const loads = lines.filter((line) => line.kind === "load");
  const faults = lines.filter((line) => line.kind === "fault");
  const readings = lines.filter((line) => line.kind === "node");
  const untilS = loads.at(-1)?.atS ?? 0;
  const fromS = untilS / 2;
  const judgedS = judgedMinutesMin * 60;
  if (untilS - fromS < judgedS) return [];
  const isJudged = ({ atS }: { readonly atS: number }): boolean => atS >= fromS && atS <= untilS;
  const nodes = [...new Set(readings.map(({ node }) => node))].sort((a, b) => a - b);
  const lives = nodes
    .flatMap((node) => livesOf(readings, node))
    .filter((life) => life[0]!.atS <= fromS && life.at(-1)!.atS >= untilS - judgedS / 10);
  const calm = calmLoads(loads, faults).filter(isJudged);
  const latencies = calm.map(({ atS, puts }) => ({ atH: atS / 3600, value: puts.p99 }));
  return [
    ...lives.flatMap((life) => measureNode(life.filter(isJudged))),
    measureShare({ what: "p99 of puts, ms", unit: "%", bound: latencyBound }, latencies),
    measureShare(
      { what: "CPU for a call, ms", unit: "%", bound: cpuBound },
      cpuPerCall(calm, readings),
    ),
  ].filter((measured) => measured !== undefined);
}

function measureNode(life: readonly NodeLine[]): readonly (Measure | undefined)[] {
  return nodeQuantities.map(({ of, what, unit, bound }) => {
    const points = life.flatMap((line) => {
      const value = of(line);
      return value === undefined ? [] : [{ atH: line.atS / 3600, value }];
    });
    return measure({ what: `${what} of node ${life[0]?.node}`, unit, bound }, points);
  });
}

function measure(about: About, points: readonly Point[]): Measure | undefined {
  const growth = growthOf(points);
  if (growth === undefined) return undefined;
  return { ...about, level: median(points.map(({ value }) => value)), growth };
}

/** Of what grows by a share of itself, if at all. */
function measureShare(about: About, points: readonly Point[]): Measure | undefined {
  const logarithms = points.map(({ atH, value }) => ({ atH, value: Math.log(value) }));
  const measured = measure(about, logarithms);
  if (measured === undefined) return undefined;
  const percent = (logarithm: number): number => (Math.exp(logarithm) - 1) * 100;
  const { perHour, least, most } = measured.growth;
  return {
    ...measured,
    level: Math.exp(measured.level),
    growth: { perHour: percent(perHour), least: percent(least), most: percent(most) },
  };
}

function outsideHeap({ anonymousBytes, heapTotalBytes }: NodeLine): number | undefined {
  return anonymousBytes === undefined ? undefined : inMebibytes(anonymousBytes - heapTotalBytes);
}

function inMebibytes(bytes: number | undefined): number | undefined {
  return bytes === undefined ? undefined : bytes / mebibyte;
}
