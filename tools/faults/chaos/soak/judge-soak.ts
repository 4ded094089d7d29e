import { type Growth, growthsOf, type Limits, leaksOf, MIB } from "../leaks/growth.ts";
import type { LoadLine, NodeLine, SoakLine } from "./soak-lines.ts";

export interface SoakVerdict {
  /** Broken guarantees, and quantities that have grown too much. */
  readonly violations: readonly string[];
  /** Empty if the run was too short to judge. */
  readonly growths: readonly Growth[];
  /** The CPU time of a call at the end of the run, as a multiple of that in its middle. */
  readonly slowdown?: number;
}

/** In a shorter run, caches and logs have not filled by its middle. */
export const JUDGED_MINUTES_MIN = 20;
/** The parts of a run that are compared. Each spans several faults and purges of the log. */
const parts = [
  { from: 0.35, to: 0.55 },
  { from: 0.8, to: 1 },
] as const;
const limits: Limits<NodeLine> = {
  heapBytes: 1.5 * MIB,
  bufferBytes: 2 * MIB,
  nativeBytes: 4 * MIB,
  descriptors: 4,
  threads: 1,
  diskBytes: 2 * MIB,
};
const slowdownMax = 1.5;

/** Evaluates a run's record: its reported problems, and whether anything grew with its calls. */
export function judgeSoak(lines: readonly SoakLine[]): SoakVerdict {
  const found = lines.filter((line) => line.kind === "found").map(({ problem }) => problem);
  if (!lines.some(({ kind }) => kind === "end")) found.push("the run did not finish");
  const run = lines.find((line) => line.kind === "run");
  const loads = lines.filter((line) => line.kind === "load");
  if (run === undefined || run.minutes < JUDGED_MINUTES_MIN)
    return { violations: found, growths: [] };
  const endS = loads.at(-1)?.atS ?? 0;
  const within = <Line extends { atS: number }>(all: readonly Line[], from: number, to: number) =>
    all.filter(({ atS }) => atS >= from * endS && atS <= to * endS);
  const inParts = <Line extends { atS: number }>(all: readonly Line[]) =>
    parts.map(({ from, to }) => within(all, from, to)) as [Line[], Line[]];
  const readings = lines.filter((line) => line.kind === "node");
  const calls = callsOf(within(loads, parts[0].from, parts[1].from));
  const growths = run.spared.flatMap((node) => {
    // A leader holds more memory and connections, so an election could look like a leak or hide one.
    const own = [true, false].flatMap((leads) => {
      const samples = readings.filter((line) => line.node === node && line.leads === leads);
      return growthsOf(
        `node ${node} as ${leads ? "leader" : "follower"}`,
        limits,
        inParts(samples),
        calls,
      );
    });
    if (own.length === 0) found.push(`node ${node} has no samples to compare`);
    return own;
  });
  const [early, late] = inParts(readings).map(
    (part, at) => cpuMsOf(part) / callsOf(inParts(loads)[at]!),
  );
  const slowdown = late! / early!;
  if (!(slowdown <= slowdownMax))
    found.push(
      `a call takes ${slowdown.toFixed(1)} times as much CPU time as before; the limit is ${slowdownMax}`,
    );
  return { violations: [...found, ...leaksOf(growths)], growths, slowdown };
}

function callsOf(loads: readonly LoadLine[]): number {
  return loads.reduce((sum, { puts, gets }) => sum + puts + gets, 0);
}

/** Adds up the CPU time between the first and the last sample of each process. */
function cpuMsOf(readings: readonly NodeLine[]): number {
  const firstMs = new Map<string, number>();
  const spentMs = new Map<string, number>();
  for (const { node, life, cpuMs } of readings) {
    const process = `${node}.${life}`;
    if (!firstMs.has(process)) firstMs.set(process, cpuMs);
    spentMs.set(process, cpuMs - firstMs.get(process)!);
  }
  return [...spentMs.values()].reduce((sum, ms) => sum + ms, 0);
}
