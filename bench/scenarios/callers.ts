import { compareLoads, systemOptions } from "../compare.ts";
import type { Load } from "../load/load.ts";
import { type EngineSubject, EngineSystem } from "../systems/engine-system.ts";
import { findEtcdLoad } from "../systems/etcd-load.ts";
import { etcdVersion } from "../systems/etcd-nodes.ts";
import { EtcdSystem } from "../systems/etcd-system.ts";
import type { SubjectName } from "../systems/system.ts";
import type { Measured, Scenario, ScenarioContext } from "./scenario.ts";

const beside = "etcd, through its own client";
const references: readonly SubjectName[] = ["etcd, own client"];
const tuned = "Nodes serving remote callers used the same V8 tuning as d-engine start.";
const counted =
  "Wake-ups, reads and writes are per operation, counted on the leader's event loop (for etcd, on all threads).";

/** Measures low and medium concurrency, as most programs have. */
export const callers: Scenario = {
  title: "One and some callers, three nodes on loopback",
  beside,
  run: async (context) => {
    const [one, some] = numbersOf(context);
    const loads = [...new Set([one, some])].flatMap((count) =>
      (["put", "linearizable"] as const).map((operation) => ({ operation, callers: count })),
    );
    return await compare(context, "client", loads);
  },
};

/** Compares our etcd API with etcd itself, both through etcd's client. */
export const etcdClient: Scenario = {
  title: "etcd's own client, three nodes on loopback",
  beside: "etcd, through the same client",
  run: async (context) => {
    const loads = numbersOf(context).flatMap((count) =>
      (["put", "linearizable"] as const).map((operation) => ({ operation, callers: count })),
    );
    const events = { operation: "event", watchers: context.scale.eventWatchers } as const;
    return await compare(context, "etcd's client", [...loads, events]);
  },
};

/** Returns the lowest, second-highest and highest caller counts, which may coincide. */
function numbersOf({ callers: counts }: ScenarioContext): [number, number, number] {
  const [one = 1] = counts;
  const many = counts.at(-1) ?? one;
  return [one, counts.at(-2) ?? one, many];
}

async function compare(
  context: ScenarioContext,
  way: EngineSubject,
  loads: readonly Load[],
): Promise<Measured> {
  const keys = context.scale.clusterKeys;
  const isGoNeeded = context.compare.etcd || way === "etcd's client";
  const found = isGoNeeded ? findEtcdLoad(context.compare.etcdLoad, context.folder) : undefined;
  if (found !== undefined && "missing" in found) throw new Error(found.missing);
  context.progress("starting the nodes");
  const options = (name: string) => systemOptions(context, { name, nodes: 3, keys });
  await using ours = await EngineSystem.start(options("servers"), way, found?.program);
  await using etcd = context.compare.etcd
    ? await EtcdSystem.start(options("etcd"), found!.program)
    : undefined;
  const measurements = await compareLoads(etcd ? [ours, etcd] : [ours], loads, context);
  const settings = etcd
    ? [
        `etcd ${etcdVersion()} ran with default settings and ${keys} keys, and its clients called the leader.`,
      ]
    : [];
  return { references, measurements, notes: [...settings, tuned, counted] };
}
