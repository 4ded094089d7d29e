import { type ComparisonOptions, compareLoads, systemOptions } from "../compare.ts";
import type { Load } from "../load/load.ts";
import {
  type EngineSubject,
  EngineSystem,
  isGoSubject,
  isRemoteSubject,
} from "../systems/engine-system.ts";
import { findEtcdLoad } from "../systems/etcd-load.ts";
import { Others } from "../systems/others.ts";
import type { SubjectName } from "../systems/system.ts";
import type { Measured, Scenario, ScenarioContext } from "./scenario.ts";

const beside = "etcd, through its own client";
const references: readonly SubjectName[] = ["etcd, own client"];
const tuned = "Nodes serving remote callers used the same V8 tuning as d-engine start.";
const counted =
  "Wake-ups, reads and writes are per operation, counted on the leader's event loop (for etcd, on all threads).";

/** Measures low and medium concurrency, as most programs have. `cluster.ts` measures the highest. */
export const callers: Scenario = {
  title: "One and some callers, three nodes on loopback",
  beside,
  run: async (context) => {
    const [one, some] = numbersOf(context);
    const loads = [...new Set([one, some])].flatMap((count) =>
      (["put", "linearizable"] as const).map((operation) => ({ operation, callers: count })),
    );
    // Measure each subject only at the caller counts that are realistic for it.
    const taken: Partial<Record<SubjectName, readonly number[]>> = {
      embedded: [one],
      "embedded, follower": [one],
      client: [one, some],
      "Go's gRPC": [one, some],
      "etcd, own client": [one, some],
    };
    const takes = (subject: SubjectName, load: Load) =>
      "callers" in load && taken[subject]?.includes(load.callers) === true;
    const subjects = ["embedded", "embedded, follower", "client", "Go's gRPC"] as const;
    return await compare(context, 3, subjects, loads, {
      takes,
      warmsLoneCalls: true,
    });
  },
};

/** Measures how fast changes to one key reach many watchers. */
export const events: Scenario = {
  title: "Events to many watchers of a key, one node, over the network",
  beside,
  run: async (context) => {
    const { eventWatchers: watchers } = context.scale;
    const takes = (subject: SubjectName) => subject !== "etcd, etcd3";
    return await compare(context, 1, ["client"], [{ operation: "event", watchers }], { takes });
  },
};

/** Compares our etcd API with etcd itself, both through etcd's client. */
function programsForEtcd(nodes: 1 | 3): Scenario {
  const where = nodes === 1 ? "one node" : "three nodes";
  return {
    title: `etcd's own client, ${where} on loopback`,
    beside: "etcd, through the same client",
    run: async (context) => {
      const loads = numbersOf(context).flatMap((count) =>
        (["put", "linearizable", "eventual"] as const).map((operation) => {
          return { operation, callers: count };
        }),
      );
      const events = { operation: "event", watchers: context.scale.eventWatchers } as const;
      const takes = (subject: SubjectName) => subject !== "etcd, etcd3";
      return await compare(context, nodes, ["etcd's client"], [...loads, events], {
        takes,
        warmsLoneCalls: true,
      });
    },
  };
}

export const etcdClient: Scenario = programsForEtcd(3);
export const etcdClientAlone: Scenario = programsForEtcd(1);

/** Returns the lowest, second-highest and highest caller counts, which may coincide. */
function numbersOf({ callers: counts }: ScenarioContext): [number, number, number] {
  const [one = 1] = counts;
  const many = counts.at(-1) ?? one;
  return [one, counts.at(-2) ?? one, many];
}

async function compare(
  context: ScenarioContext,
  nodes: 1 | 3,
  ways: readonly EngineSubject[],
  loads: readonly Load[],
  options: ComparisonOptions,
): Promise<Measured> {
  const size = { nodes, keys: context.scale.clusterKeys } as const;
  const isGoNeeded = context.compare.etcd || ways.some(isGoSubject);
  const found = isGoNeeded ? findEtcdLoad(context.compare.etcdLoad, context.folder) : undefined;
  const missing =
    found && "missing" in found ? [`The Go clients were skipped: ${found.missing}.`] : [];
  const etcdLoad = found && "program" in found ? found.program : undefined;
  context.progress("starting the nodes");
  const start = async (name: string, wanted: readonly EngineSubject[]) => {
    if (wanted.length === 0) return undefined;
    return await EngineSystem.start(systemOptions(context, { name, ...size }), wanted, etcdLoad);
  };
  const possible = ways.filter((way) => !isGoSubject(way) || etcdLoad !== undefined);
  const inside = possible.filter((way) => !isRemoteSubject(way));
  await using embedded = await start("embedded", inside);
  await using servers = await start("servers", possible.filter(isRemoteSubject));
  const compared = { ...context, compare: { ...context.compare, etcdLoad } };
  await using others = await Others.start(compared, size);
  const systems = [embedded, servers, ...others.systems].filter((system) => system !== undefined);
  const measurements = await compareLoads(systems, loads, context, { ...options, isCounted: true });
  return { references, measurements, notes: [...others.notes, ...missing, tuned, counted] };
}
