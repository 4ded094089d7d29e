import { compareLoads, systemOptions } from "../compare.ts";
import type { Load } from "../load/load.ts";
import { type EngineSubject, EngineSystem } from "../systems/engine-system.ts";
import { LIMITS, Others } from "../systems/others.ts";
import { startRawLimit } from "../systems/raw-system.ts";
import type { Measured, Scenario, ScenarioContext } from "./scenario.ts";

const beside = "the raw limit, and a three-node etcd cluster";

/** Durable puts on three nodes, from the nodes' own processes. */
export const cluster: Scenario = {
  title: "Durable puts, three nodes on loopback, embedded",
  beside,
  run: (context) => runThree(context, ["embedded", "embedded, follower"], putLoads(context)),
};

/** Durable puts on three nodes, from a remote client. */
export const client: Scenario = {
  title: "Durable puts, three nodes on loopback, through the TypeScript client",
  beside,
  run: (context) => runThree(context, ["client"], putLoads(context)),
};

/** Reads at every consistency level, from the leader, a follower and a remote client. */
export const reads: Scenario = {
  title: "Reads, three nodes on loopback",
  beside,
  run: (context) => {
    const callers = Math.max(...context.callers);
    const levels = ["linearizable", "lease", "eventual"] as const;
    const loads: Load[] = [
      ...levels.map((operation) => ({ operation, callers })),
      { operation: "eventual", callers: 1 },
      { operation: "local", callers: 1 },
    ];
    return runThree(context, ["embedded", "embedded, follower", "client"], loads);
  },
};

function putLoads({ callers, scale }: ScenarioContext): readonly Load[] {
  // Fewer callers need a longer warm-up, and are measured in the `callers` scenario.
  return [
    { operation: "put", callers: Math.max(...callers) },
    ...scale.clusterRates.map((perSecond) => ({ operation: "put", perSecond }) as const),
  ];
}

async function runThree(
  context: ScenarioContext,
  ways: readonly EngineSubject[],
  loads: readonly Load[],
): Promise<Measured> {
  const size = { nodes: 3, keys: context.scale.clusterKeys } as const;
  context.progress("starting three nodes");
  await using raw = await startRawLimit(systemOptions(context, { name: "raw", ...size }));
  const options = systemOptions(context, { name: "engine", ...size });
  await using ours = await EngineSystem.start(options, ways);
  await using others = await Others.start(context, size);
  const measurements = await compareLoads([raw, ours, ...others.systems], loads, context);
  return { references: LIMITS, measurements, notes: others.notes };
}
