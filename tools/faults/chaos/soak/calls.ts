import { livesOf } from "./lives.js";
import type { FaultLine, LoadLine, NodeLine } from "./soak-lines.js";
import type { Point } from "./trend.js";

/** Time for callers to catch up after a fault. */
const recoveryS = 20;
/** Load and node samples arrive every ten seconds, but on independent timers. */
const withinS = 5.5;

/** Returns the load samples that no fault or recovery overlaps. */
export function calmLoads(
  loads: readonly LoadLine[],
  faults: readonly FaultLine[],
): readonly LoadLine[] {
  return loads.filter(({ atS }, at) => {
    const beganS = loads[at - 1]?.atS ?? 0;
    return !faults.some(({ fromS, untilS }) => fromS < atS && untilS + recoveryS > beganS);
  });
}

/**
 * Returns the total node CPU milliseconds per call at each load sample. This is far less sensitive
 * to other activity on the machine than latency.
 */
export function cpuPerCall(
  loads: readonly LoadLine[],
  readings: readonly NodeLine[],
): readonly Point[] {
  const nodes = [...new Set(readings.map(({ node }) => node))];
  const rates = nodes.map((node) => livesOf(readings, node).flatMap(ratesOf));
  return loads.flatMap(({ atS, offeredPerSecond }) => {
    const each = rates.map((own) => own.find((rate) => Math.abs(rate.atS - atS) < withinS));
    if (each.includes(undefined)) return []; // a node has just restarted
    const perSecond = each.reduce((sum, rate) => sum + (rate?.cpuMsPerSecond ?? 0), 0);
    return [{ atH: atS / 3600, value: perSecond / offeredPerSecond }];
  });
}

function ratesOf(life: readonly NodeLine[]) {
  return life.slice(1).map(({ atS, cpuMs }, at) => {
    const before = life[at]!;
    return { atS, cpuMsPerSecond: (cpuMs - before.cpuMs) / (atS - before.atS) };
  });
}
