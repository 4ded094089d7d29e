import { join } from "node:path";
import { option, printReport, progress, ROOT, runTool, UsageError } from "../../harness/index.ts";
import { runChaos } from "./run-chaos.ts";

await runTool({
  name: "chaos",
  about: `Kills, pauses, partitions and restarts the processes of a cluster under load. Fails if an acknowledged
write is lost, the history is not linearizable, or the run has covered too little.`,
  options: {
    minutes: option.positive("how long to inject faults", 1),
    history: option.path("write the clients' history as JSON lines", undefined),
    nodes: option.choice("initial cluster size, 3 or 5", ["3", "5"], "3"),
    noMembership: option.flag("make no membership changes, and use the default log sizes"),
    noCoordination: option.flag("run no locks, leases or watches"),
    noEtcd: option.flag("run no etcd clients"),
    nodesMax: option.integer("largest cluster size during membership changes", 7, 4, 15),
    network: option.choice(
      "proxy, or namespaces, which needs root",
      ["proxy", "namespaces"],
      "proxy",
    ),
    electionTimeoutMs: option.integer("the nodes' election timeout", 500),
    seed: option.seed("repeat a run's faults"),
    dir: option.path("data folder, kept after a failure", ".chaos"),
    sabotage: option.flag("make clients record wrong results; the run must then fail"),
    json: option.json,
  },
  async main(values) {
    const nodes = Number(values.nodes);
    if (values.nodesMax <= nodes) throw new UsageError("--nodes-max must be greater than --nodes");
    const report = await runChaos({
      ...values,
      nodes,
      membership: !values.noMembership,
      coordination: !values.noCoordination,
      etcd: !values.noEtcd,
      root: ROOT,
      folder: join(values.dir, `seed-${values.seed}-pid-${process.pid}`),
      progress,
    });
    return printReport(report, values.json);
  },
});
