import { calmLoads, cpuPerCall } from "./calls.js";
import { livesOf } from "./lives.js";
import {
  type About,
  excessesOf,
  inMebibytes,
  type Measure,
  measure,
  measureAll,
  PROCESS_QUANTITIES,
  type Quantity,
} from "./measures.js";
import type { NodeLine, SoakLine } from "./soak-lines.js";
import type { Point } from "./trend.js";

export interface SoakVerdict {
  /** Broken guarantees, and quantities that grow too fast. */
  readonly problems: readonly string[];
  /** Empty if the run was too short to judge. */
  readonly measures: readonly Measure[];
}

/**
 * The minimum length of the second half. Less shows no trend, because purges come only every two
 * minutes.
 */
const judgedMinutesMin = 10;

const nodeQuantities: readonly Quantity<NodeLine>[] = [
  ...PROCESS_QUANTITIES,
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
  return { problems: [...found, ...excessesOf(measures)], measures };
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
    ...lives.flatMap((life) =>
      measureAll(nodeQuantities, `node ${life[0]!.node}`, byRole(life.filter(isJudged))),
    ),
    measureShare({ what: "p99 of puts, ms", unit: "%", bound: latencyBound }, latencies),
    measureShare(
      { what: "CPU for a call, ms", unit: "%", bound: cpuBound },
      cpuPerCall(calm, readings),
    ),
  ].filter((measured) => measured !== undefined);
}

/** A leader holds more memory and connections, so an election could look like a leak or hide one. */
function byRole(lines: readonly NodeLine[]): NodeLine[][] {
  return [lines.filter(({ leads }) => leads), lines.filter(({ leads }) => !leads)];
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
