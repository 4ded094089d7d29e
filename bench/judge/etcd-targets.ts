import type { Target } from "./targets.ts";

const clusters = [
  { scenario: "etcd-client-alone", where: "one node" },
  { scenario: "etcd-client", where: "three nodes" },
] as const;
const operations = ["put", "linearizable read", "eventual read"] as const;
const sides = { subject: "etcd's client", to: "etcd, own client" } as const;

/** Targets for etcd's client: match etcd with one caller, and be much faster with 100 or more. */
export const ETCD_TARGETS: readonly Target[] = clusters.flatMap(({ scenario, where }) => {
  const target = (what: string, figure: Target["figure"], bound: Target["bound"]): Target => {
    const compared = figure === "perSecond" ? "to etcd" : "CPU time of the nodes to etcd's";
    const row = `etcd's client, ${where}: ${what}, ${compared}`;
    return { row, scenario, what, ...sides, figure, bound };
  };
  const calls = operations.flatMap((operation) => [
    target(`${operation}, 1 caller`, "perSecond", { atLeast: 1 }),
    ...[`${operation}, 100 callers`, `${operation}, 1000 callers`].flatMap((what) => [
      target(what, "perSecond", { atLeast: 1.5 }),
      target(what, "nodeCpuMicros", { below: 1 / 3 }),
    ]),
  ]);
  return [...calls, target("events to 1000 watchers of a key", "perSecond", { atLeast: 1.5 })];
});
