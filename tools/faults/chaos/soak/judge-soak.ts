import { calmLoads, cpuPerCall } from "./calls.js";
import { livesOf } from "./lives.js";
import type { NodeLine, SoakLine } from "./soak-lines.js";
import { type Growth, growthOf, median, type Point } from "./trend.js";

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

export interface SoakVerdict {
  /** Broken guarantees, and quantities that grow too fast. */
  readonly problems: readonly string[];
  /** Empty if the run was too short to judge. */
  readonly measures: readonly Measure[];
}

type About = Pick<Measure, "what" | "unit" | "bound">;

interface NodeQuantity extends About {
  readonly of: (line: NodeLine) => number | undefined;
}

const mebibyte = 1024 * 1024;
/**
 * The minimum length of the second half. Less shows no trend, because purges come only every two
 * minutes.
 */
const judgedMinutesMin = 10;

const nodeQuantities: readonly NodeQuantity[] = [
  // At 200 calls per second, leaking one pointer per call exceeds 5 MiB per hour.
  { what: "live memory", unit: "MiB", bound: 3, of: (line) => inMebibytes(line.liveBytes) },
  // V8 compiles and discards up to 2 MiB in ten minutes, which would drown out a small leak.
  { what: "compiled code", unit: "MiB", bound: 12, of: (line) => inMebibytes(line.codeBytes) },
  // Excludes V8's reserved heap, which fluctuates by about 10 MiB.
  { what: "memory outside the heap", unit: "MiB", bound: 8, of: outsideHeap },
  { what: "descriptors", unit: "", bound: 4, of: ({ descriptors }) => descriptors },
  { what: "disk", unit: "MiB", bound: 4, of: (line) => inMebibytes(line.diskBytes) },
];
/** Allowed growth, in percent per hour. */
const latencyBound = 50;
const cpuBound = 30;

/** Evaluates a run's record: its reported problems, and whether anything grew over time. */
export function judgeSoak(lines: readonly SoakLine[]): SoakVerdict {
  const found = lines.filter((line) => line.kind === "found").map(({ problem }) => problem);
  if (!lines.some(({ kind }) => kind === "end")) found.push("the run did not finish");
  const measures = measuresOf(lines);
  return { problems: [...found, ...measures.filter(grows).map(describe)], measures };
}

/** Whether growth exceeds the limit and its confidence interval lies above zero. */
function grows({ growth, bound }: Measure): boolean {
  return growth.perHour > bound && growth.least > 0;
}

function describe({ what, unit, growth, bound }: Measure): string {
  const grown = `${growth.perHour.toFixed(1)} ${unit}`.trim();
  return `${what} grows by ${grown} an hour; the limit is ${bound}`;
}

/** Measures only the second half, because memory, caches and logs fill to their limits at first. */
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

/** Measures relative growth, in percent per hour. */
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
