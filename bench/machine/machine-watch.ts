import { cpus, loadavg } from "node:os";
import { percent } from "../report/text.ts";
import { calibrationSpread } from "./calibrate.ts";
import { ownTicks, type ProcessorTicks, processorTicks } from "./processor-use.ts";

/** How busy the machine was during a measurement. */
export interface MachineUse {
  /** One-minute load averages. `loadAfter` includes our own processes. */
  readonly loadBefore: number;
  readonly loadAfter: number;
  /** Fractions of total CPU time. Absent if the OS does not report them. */
  readonly others?: number;
  readonly stolen?: number;
  /** The larger `calibrationSpread()` from before and after the measurement. */
  readonly calibrationSpread: number;
}

const othersMax = 0.05;
const stolenMax = 0.01;
const calibrationSpreadMax = 0.15;
const loadPerProcessorMax = 0.5;

/** Monitors the machine from construction until `end`. */
export class MachineWatch {
  readonly #loadBefore = load();
  readonly #spreadBefore = calibrationSpread();
  readonly #ticksBefore: ProcessorTicks | undefined = processorTicks();
  readonly #ownBefore = this.#ticksBefore === undefined ? 0 : ownTicks();

  end(): MachineUse {
    const ticks = processorTicks();
    const before = this.#ticksBefore;
    const used =
      ticks === undefined || before === undefined ? {} : usedByOthers(before, ticks, this.#own());
    return {
      loadBefore: this.#loadBefore,
      loadAfter: load(),
      ...used,
      calibrationSpread: Math.max(this.#spreadBefore, calibrationSpread()),
    };
  }

  #own(): number {
    return ownTicks() - this.#ownBefore;
  }
}

/** Returns the CPU shares used by others between two samples, given our `own` ticks. */
export function usedByOthers(
  before: ProcessorTicks,
  after: ProcessorTicks,
  own: number,
): { readonly others: number; readonly stolen: number } {
  const all = Math.max(1, after.all - before.all);
  const others = Math.max(0, after.busy - before.busy - own) / all;
  return { others, stolen: (after.stolen - before.stolen) / all };
}

/** Lists reasons to distrust a run's figures. Empty on a quiet machine. */
export function disturbances(use: MachineUse, processors: number): string[] {
  const found: string[] = [];
  // The load average includes our earlier scenarios, so it is only a fallback.
  if (use.others === undefined && use.loadBefore > loadPerProcessorMax * processors) {
    found.push(`the load average was ${use.loadBefore.toFixed(1)} before the run`);
  }
  if (use.others !== undefined && use.others > othersMax) {
    found.push(`other processes used ${percent(use.others)} of the CPU`);
  }
  if (use.stolen !== undefined && use.stolen > stolenMax) {
    found.push(`the hypervisor stole ${percent(use.stolen)} of the CPU`);
  }
  if (use.calibrationSpread > calibrationSpreadMax) {
    found.push(`the calibration loop took up to ${percent(use.calibrationSpread)} longer`);
  }
  return found;
}

function load(): number {
  return loadavg()[0] ?? 0;
}

export function processorCount(): number {
  return cpus().length;
}
