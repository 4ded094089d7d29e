import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Figures, Measurement } from "./judge/figures.ts";
import { describeLoad, type Load } from "./load/load.ts";
import { cpuMicros } from "./machine/cpu-time.ts";
import { countsPer, type KernelCounts, kernelCounts } from "./machine/kernel-counts.ts";
import type { ScenarioContext } from "./scenarios/scenario.ts";
import type { System, SystemOptions } from "./systems/system.ts";

const failuresMax = 10;

/**
 * Warm-up time, in measurement periods. V8 needs ten seconds of heavy load to optimize the
 * per-message code. By then, three nodes are twice as fast as they were in the third second.
 */
const warmUpShare = 10;
/** A single caller takes longer to trigger V8's optimizer: 15,000 to 20,000 puts. */
const loneWarmUpShare = 20;
/** Ramp-up before each measurement, so heaps and caches recover from the previous subject. */
const rampShare = 0.5;

/**
 * Warms up, then runs the same loads on all subjects in alternating order, so that background noise
 * affects them equally.
 */
export async function compareLoads(
  systems: readonly System[],
  loads: readonly Load[],
  context: ScenarioContext,
): Promise<readonly Measurement[]> {
  const comparison = new Comparison(systems, context);
  context.progress("warming up");
  const most = Math.max(...loads.map(callersOf));
  const lone = loads.filter((load) => callersOf(load) === 1);
  for (const load of loads.filter((each) => !lone.includes(each))) {
    await comparison.warmUp(load, callersOf(load) === most ? warmUpShare : 1);
  }
  for (const load of lone) await comparison.warmUp(load, loneWarmUpShare);
  const measurements: Measurement[] = [];
  for (const load of loads) {
    context.progress(describeLoad(load));
    measurements.push(...(await comparison.compare(load)));
  }
  return measurements;
}

function callersOf(load: Load): number {
  return "callers" in load ? load.callers : 0;
}

class Comparison {
  readonly #systems: readonly System[];
  readonly #context: ScenarioContext;
  #failures = 0;

  constructor(systems: readonly System[], context: ScenarioContext) {
    this.#systems = systems;
    this.#context = context;
  }

  async warmUp(load: Load, share: number): Promise<void> {
    for (const system of this.#systems) await system.load(load, share * this.#context.durationMs);
  }

  async compare(load: Load): Promise<Measurement[]> {
    const results = new Map(this.#systems.map((system) => [system, [] as Figures[]]));
    for (let at = 0; at < this.#context.repetitions; at++) {
      for (const system of at % 2 === 0 ? this.#systems : this.#systems.toReversed())
        results.get(system)!.push(await this.#measure(system, load));
    }
    const what = describeLoad(load);
    return [...results].map(([{ subject }, repetitions]) => ({ what, subject, repetitions }));
  }

  async #measure(system: System, load: Load): Promise<Figures> {
    for (;;) {
      const { durationMs } = this.#context;
      try {
        await system.load(load, rampShare * durationMs);
        const [before, countsBefore] = [cpuMicros(system.pids), this.#counts(system)];
        const nodesBefore = this.#nodeCpuMicros(system);
        const { operations, ...figures } = await system.load(load, durationMs);
        const ofNodes = this.#nodeCpuMicros(system) - nodesBefore;
        const [after, countsAfter] = [cpuMicros(system.pids), this.#counts(system)];
        const counts = countsPer(operations, countsBefore, countsAfter);
        if (before === undefined || after === undefined) return { ...figures, ...counts };
        const nodes = Number.isNaN(ofNodes) ? {} : { nodeCpuMicros: ofNodes / operations };
        return { ...figures, cpuMicros: (after - before) / operations, ...nodes, ...counts };
      } catch (error) {
        // The leader may change on a busy machine. Discard that measurement and retry.
        this.#failures += 1;
        if (this.#failures > failuresMax) throw error;
        this.#context.progress(`retrying: ${error instanceof Error ? error.message : error}`);
      }
    }
  }

  /** Returns NaN if counting is unavailable. */
  #nodeCpuMicros({ nodePids }: System): number {
    return cpuMicros(nodePids) ?? Number.NaN;
  }

  #counts({ asked }: System): KernelCounts | undefined {
    return asked && kernelCounts(asked);
  }
}

/** Builds the start options for a system and creates its folder, `name`. */
export function systemOptions(
  { folder, scale, valueBytes, profileDir, progress }: ScenarioContext,
  { name, ...size }: { readonly name: string; readonly nodes: 1 | 3; readonly keys: number },
): SystemOptions {
  const own = join(folder, name);
  mkdirSync(own);
  const { segmentBytes } = scale;
  return { folder: own, ...size, valueBytes, segmentBytes, profileDir, progress };
}
