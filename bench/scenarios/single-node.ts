import { compareLoads, systemOptions } from "../compare.ts";
import type { Load } from "../load/load.ts";
import { EngineSystem } from "../systems/engine-system.ts";
import { LIMITS, Others } from "../systems/others.ts";
import { startRawLimit } from "../systems/raw-system.ts";
import type { Scenario } from "./scenario.ts";

export const singleNode: Scenario = {
  title: "Durable puts, one embedded node",
  beside: "the raw limit, and a single node of each compared system",
  run: async (context) => {
    const { keys, rates } = context.scale;
    const size = { nodes: 1, keys } as const;
    context.progress("starting one node");
    await using raw = await startRawLimit(systemOptions(context, { name: "raw", ...size }));
    const options = systemOptions(context, { name: "engine", ...size });
    await using ours = await EngineSystem.start(options, ["embedded"]);
    await using others = await Others.start(context, size);
    const loads: Load[] = [
      ...context.callers.map((callers) => ({ operation: "put", callers }) as const),
      ...rates.map((perSecond) => ({ operation: "put", perSecond }) as const),
    ];
    const measurements = await compareLoads([raw, ours, ...others.systems], loads, context);
    return { references: LIMITS, measurements, notes: others.notes };
  },
};
