import { livesOf } from "./lives.js";
import type { FaultLine, LoadLine, NodeLine } from "./soak-lines.js";
import type { Point } from "./trend.js";

/** After a fault callers catch up. */
const recoveryS = 20;
/** Loads and readings are told every ten seconds, each by its own clock. */
const withinS = 5.5;

/** Loads in whose time callers waited for nothing but ordinary work. */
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
 * Milliseconds of CPU that all nodes together have spent for a call, at the times of these loads: what
 * others do to the machine moves it far less than any latency.
 */
export function cpuPerCall(
  loads: readonly LoadLine[],
  readings: readonly NodeLine[],
): readonly Point[] {
  const nodes = [...new Set(readings.map(({ node }) => node))];
  const rates = nodes.map((node) => livesOf(readings, node).flatMap(ratesOf));
  return loads.flatMap(({ atS, offeredPerSecond }) => {
    const each = rates.map((own) => own.find((rate) => Math.abs(rate.atS - atS) < withinS));
    if (each.includes(undefined)) return []; // one has just been started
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
