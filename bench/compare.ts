import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Figures, Measurement } from "./judge/figures.js";
import { describeLoad, type Load } from "./load/load.js";
import { cpuMicros } from "./machine/cpu-time.js";
import { countsPer, type KernelCounts, kernelCounts } from "./machine/kernel-counts.js";
import type { ScenarioContext } from "./scenarios/scenario.js";
import type { Subject, SubjectName, System, SystemOptions } from "./systems/system.js";

const failuresMax = 10;

export interface ComparisonOptions {
  /** Which of the loads that a subject can take are put on it; all without it. */
  readonly takes?: (subject: SubjectName, load: Load) => boolean;
  /** Whether the node that is asked tells its wake-ups, reads and writes for each operation, and the nodes their CPU time. */
  readonly isCounted?: boolean;
  /** Whether loads of one caller are warmed up in full, which takes 20 measurements' time for each subject. */
  readonly warmsLoneCalls?: boolean;
}

interface Placed {
  readonly system: System;
  readonly subject: Subject;
}

/**
 * Of the time of a measurement. What a node does once for each message, and not for each operation,
 * is compiled only after ten seconds of many callers: three nodes then take twice as much as in the
 * third second, and nodes run for months.
 */
const warmUpShare = 10;
/**
 * V8 compiles a function after some number of calls, which one caller takes long to make. New nodes reach their full
 * speed after 15,000 to 20,000 lone puts.
 */
const loneWarmUpShare = 20;
/** Likewise right before each: what another subject did to heaps and caches is made good. */
const rampShare = 0.5;

/**
 * Puts the same loads on all subjects in turns, in alternating order, so that whatever else the
 * machine does meets all of them alike. Each load runs before, to warm up.
 */
export async function compareLoads(
  systems: readonly System[],
  loads: readonly Load[],
  context: ScenarioContext,
  { takes = () => true, isCounted = false, warmsLoneCalls = false }: ComparisonOptions = {},
): Promise<readonly Measurement[]> {
  const comparison = new Comparison(systems, context, { takes, isCounted });
  context.progress("warming up");
  const most = Math.max(...loads.map(callersOf));
  const lone = warmsLoneCalls ? loads.filter((load) => callersOf(load) === 1) : [];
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
  readonly #placed: readonly Placed[];
  readonly #context: ScenarioContext;
  readonly #isCounted: boolean;
  #failures = 0;

  constructor(
    systems: readonly System[],
    context: ScenarioContext,
    { takes, isCounted }: Required<Pick<ComparisonOptions, "takes" | "isCounted">>,
  ) {
    this.#placed = systems.flatMap((system) =>
      system.subjects.map(({ name, load, ...subject }) => ({
        system,
        subject: {
          name,
          load,
          takes: (wanted: Load) => subject.takes(wanted) && takes(name, wanted),
        },
      })),
    );
    this.#context = context;
    this.#isCounted = isCounted;
  }

  async warmUp(load: Load, share: number): Promise<void> {
    for (const { subject } of this.#placed) {
      if (subject.takes(load)) await subject.load(load, share * this.#context.durationMs);
    }
  }

  async compare(load: Load): Promise<Measurement[]> {
    const results = new Map<SubjectName, Figures[]>();
    for (let at = 0; at < this.#context.repetitions; at++) {
      for (const [subject, figures] of await this.#repetition(load, at % 2 === 1)) {
        results.set(subject, [...(results.get(subject) ?? []), figures]);
      }
    }
    const what = describeLoad(load);
    return this.#placed.flatMap(({ subject: { name: subject } }) => {
      const repetitions = results.get(subject);
      return repetitions === undefined ? [] : [{ what, subject, repetitions }];
    });
  }

  /** One load of every subject that takes it. */
  async #repetition(load: Load, reversed: boolean): Promise<Map<SubjectName, Figures>> {
    const placed = this.#placed.filter(({ subject }) => subject.takes(load));
    const measured = new Map<SubjectName, Figures>();
    for (const each of reversed ? placed.reverse() : placed) {
      measured.set(each.subject.name, await this.#measure(each, load));
    }
    return measured;
  }

  async #measure({ system, subject }: Placed, load: Load): Promise<Figures> {
    for (;;) {
      const { durationMs } = this.#context;
      try {
        await subject.load(load, rampShare * durationMs);
        const [before, countsBefore] = [cpuMicros(system.pids), this.#counts(system)];
        const nodesBefore = this.#nodeCpuMicros(system);
        const { operations, ...figures } = await subject.load(load, durationMs);
        const ofNodes = this.#nodeCpuMicros(system) - nodesBefore;
        const [after, countsAfter] = [cpuMicros(system.pids), this.#counts(system)];
        const counts = countsPer(operations, countsBefore, countsAfter);
        if (before === undefined || after === undefined) return { ...figures, ...counts };
        const nodes = Number.isNaN(ofNodes) ? {} : { nodeCpuMicros: ofNodes / operations };
        return { ...figures, cpuMicros: (after - before) / operations, ...nodes, ...counts };
      } catch (error) {
        // On a busy machine the leader may move: such a load measured an election.
        this.#failures += 1;
        if (this.#failures > failuresMax) throw error;
        this.#context.progress(`once more: ${error instanceof Error ? error.message : error}`);
      }
    }
  }

  /** Not a number where that is not counted, or not known. */
  #nodeCpuMicros({ nodePids }: System): number {
    return (this.#isCounted && nodePids ? cpuMicros(nodePids) : undefined) ?? Number.NaN;
  }

  #counts({ asked }: System): KernelCounts | undefined {
    return this.#isCounted && asked !== undefined ? kernelCounts(asked) : undefined;
  }
}

/** What a system of the scenario is started with; `name` is that of its folder. */
export function systemOptions(
  { folder, scale, valueBytes, profileDir, progress }: ScenarioContext,
  { name, ...size }: { readonly name: string; readonly nodes: 1 | 3; readonly keys: number },
): SystemOptions {
  const own = join(folder, name);
  mkdirSync(own);
  const { segmentBytes } = scale;
  return { folder: own, ...size, valueBytes, segmentBytes, profileDir, progress };
}
