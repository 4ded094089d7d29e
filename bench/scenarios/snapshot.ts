import { join } from "node:path";
import type { Figures, Measurement } from "../judge/figures.ts";
import { describeLoad } from "../load/load.ts";
import { figuresOf } from "../load/put-load.ts";
import { type FreezeSample, withProcess } from "../snapshot/node-requests.ts";
import type { Scenario, ScenarioContext } from "./scenario.ts";

const callers = 100;
const quietMs = 2_000;
/** Under constant load, each snapshot takes more than a minute. */
const snapshotsMax = 2;

/** Measures the cost of writing a snapshot, as a transfer or a full backup does. */
export const snapshot: Scenario = {
  title: "A snapshot of many keys",
  beside: "the same load right before and after",
  run: async (context) => {
    const dataDir = join(context.folder, "node");
    const samples = await freeze(context, dataDir);
    const around = samples.flatMap(({ before, after }) => [figuresOf(before), figuresOf(after)]);
    const what = describeLoad({ operation: "put", callers });
    const load: Measurement[] = [
      { what, subject: "without a snapshot", repetitions: pairs(around) },
      {
        what,
        subject: "during a snapshot",
        repetitions: samples.map(({ during }) => figuresOf(during)),
      },
    ];
    const { manyKeys: keys } = context.scale;
    const mebibytes = (samples[0]?.bytes ?? 0) / 2 ** 20;
    return {
      references: ["without a snapshot"],
      measurements: load,
      notes: [`The snapshot is ${mebibytes.toFixed(0)} MiB and holds ${keys} keys.`],
    };
  },
};

async function freeze(context: ScenarioContext, dataDir: string): Promise<FreezeSample[]> {
  const { scale, valueBytes, repetitions, progress } = context;
  const { manyKeys: keys } = scale;
  return await withProcess("node", async (node) => {
    await node.ask({ kind: "start", dataDir });
    progress(`writing ${keys} keys`);
    await node.ask({ kind: "fill", keys, valueBytes });
    const samples: FreezeSample[] = [];
    const snapshots = Math.min(repetitions, snapshotsMax);
    for (let repetition = 1; repetition <= snapshots; repetition++) {
      progress(`snapshot ${repetition} of ${snapshots}`);
      const asked = { kind: "freeze", callers, keys, valueBytes } as const;
      const stretch = Math.min(quietMs, 2 * context.durationMs);
      const { freeze: sample } = await node.ask({ ...asked, quietMs: stretch });
      if (sample !== undefined) samples.push(sample);
    }
    await node.ask({ kind: "close" });
    return samples;
  });
}

/** Merges the windows before and after each snapshot: mean rates, and the longer stall. */
function pairs(stretches: readonly Figures[]): Figures[] {
  const mean = (a = Number.NaN, b = Number.NaN) => (a + b) / 2;
  return stretches.flatMap((before, at) => {
    if (at % 2 === 1) return [];
    const after = stretches[at + 1]!;
    const blockCpu = [before.blockCpuMs, after.blockCpuMs].filter((ms) => ms !== undefined);
    return {
      perSecond: mean(before.perSecond, after.perSecond),
      cpuMicros: mean(before.cpuMicros, after.cpuMicros),
      blockMs: Math.max(before.blockMs!, after.blockMs!),
      ...(blockCpu.length === 0 ? {} : { blockCpuMs: Math.max(...blockCpu) }),
    };
  });
}
