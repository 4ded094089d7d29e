import { systemOptions } from "../compare.js";
import type { Figures, Measurement } from "../judge/figures.js";
import { median } from "../judge/statistics.js";
import { describeLoad, type Load } from "../load/load.js";
import type { PhaseCosts } from "../phases/phase-costs.js";
import { startLoadProcess } from "../systems/start-load-process.js";
import type { Scenario } from "./scenario.js";

/** Breaks down the cost of a durable put on one embedded node. */
export const phases: Scenario = {
  title: "Where the time of one put goes, one embedded node",
  beside: "all phases together",
  run: async (context) => {
    const options = systemOptions(context, {
      ...{ name: "engine", nodes: 1, keys: context.scale.keys },
    });
    const { folder: dataDir, segmentBytes } = options;
    const target = { kind: "member", nodeId: 1, dataDir, segmentBytes } as const;
    const node = await startLoadProcess("node", target, { ...options, modules: true });
    try {
      await node.ask({ kind: "fill" });
      const measurements: Measurement[] = [];
      const notes: string[] = [];
      const { callers, durationMs } = context;
      for (const count of [Math.max(...callers), Math.min(...callers)]) {
        const load: Load = { operation: "put", callers: count };
        context.progress(`profiling ${describeLoad(load)}`);
        await node.ask({ kind: "load", load, durationMs });
        const costs: PhaseCosts[] = [];
        for (let at = 0; at < context.repetitions; at++) {
          const answer = await node.ask({ kind: "phases", load, durationMs });
          costs.push(answer.phases!);
        }
        measurements.push(...measurementsOf(describeLoad(load), costs));
        notes.push(noteOfWrites(describeLoad(load), costs));
      }
      await node.ask({ kind: "close" });
      return { references: ["all together"], measurements, notes };
    } finally {
      node.kill();
    }
  },
};

function measurementsOf(what: string, costs: readonly PhaseCosts[]): Measurement[] {
  const names = costs[0]!.phases.map(({ phase }) => phase);
  const main = names.map((subject, at) => ({
    ...{ what, subject },
    repetitions: costs.map((each): Figures => ({ cpuMicros: each.phases[at]!.cpuMicros })),
  }));
  const others = costs.map((each): Figures => ({ cpuMicros: each.otherThreadsCpuMicros }));
  const all = costs.map((_, at): Figures => {
    const parts = [...main.map(({ repetitions }) => repetitions[at]!), others[at]!];
    return { cpuMicros: parts.reduce((sum, { cpuMicros = 0 }) => sum + cpuMicros, 0) };
  });
  return [
    ...main,
    { what, subject: "other threads: write, sync, collect", repetitions: others },
    { what, subject: "all together", repetitions: all },
  ];
}

function noteOfWrites(what: string, costs: readonly PhaseCosts[]): string {
  const millis = median(costs.map(({ writeMs }) => writeMs));
  const together = median(costs.map(({ operationsPerWrite }) => operationsPerWrite));
  return `${what}: a log write holds ${together.toFixed(0)} puts and is durable after ${millis.toFixed(2)} ms.`;
}
