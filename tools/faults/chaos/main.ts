import { randomInt } from "node:crypto";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { type ChaosReport, runChaos } from "./run-chaos.js";
import { runProgram } from "./run-program.js";

const help = `Kills, pauses, partitions and restarts the processes of a cluster under load, and checks that
no acknowledged write is lost and that the history is linearizable.

Usage: npm run chaos -- [options]

  --minutes N              how long to inject faults (default 1)
  --history FILE           write the clients' history as JSON lines
  --nodes N                initial cluster size, 3 or 5 (default 3)
  --no-membership          make no membership changes, and use the default log sizes
  --no-coordination        run no locks, leases or watches
  --no-etcd                run no etcd clients
  --nodes-max N            largest cluster size during membership changes, 4 to 15 (default 7)
  --network KIND           proxy, or namespaces, which needs root (default proxy)
  --election-timeout-ms N  the nodes' election timeout (default 500)
  --seed N                 repeat a run's faults (default: random, printed)
  --dir PATH               data folder, kept after a failure (default ./.chaos)
  --sabotage               make clients record wrong results; the run must then fail
  --json                   print the report as JSON
  --help

Exit codes: 0 passed, 1 a guarantee was broken or the run covered too little, 2 bad arguments.`;

function parse() {
  const { values } = parseArgs({
    allowNegative: true,
    options: {
      minutes: { type: "string", default: "1" },
      history: { type: "string" },
      nodes: { type: "string", default: "3" },
      membership: { type: "boolean", default: true },
      coordination: { type: "boolean", default: true },
      etcd: { type: "boolean", default: true },
      "nodes-max": { type: "string", default: "7" },
      network: { type: "string", default: "proxy" },
      "election-timeout-ms": { type: "string", default: "500" },
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      dir: { type: "string", default: ".chaos" },
      sabotage: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const minutes = Number(values.minutes);
  if (!(minutes > 0))
    throw new RangeError(`--minutes must be greater than 0, got ${values.minutes}`);
  if (!["3", "5"].includes(values.nodes)) throw new RangeError("--nodes must be 3 or 5");
  const nodesMax = positive("nodes-max", values["nodes-max"]);
  if (nodesMax <= Number(values.nodes) || nodesMax > 15) {
    throw new RangeError(
      `--nodes-max must be greater than --nodes and at most 15, got ${nodesMax}`,
    );
  }
  const { network } = values;
  if (network !== "proxy" && network !== "namespaces") {
    throw new RangeError(`--network must be proxy or namespaces, got "${network}"`);
  }
  return {
    ...values,
    network,
    minutes,
    nodes: Number(values.nodes),
    nodesMax,
    electionTimeoutMs: positive("election-timeout-ms", values["election-timeout-ms"]),
    seed: positive("seed", values.seed),
  } as const;
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw new RangeError(`--${name} must be a positive integer, got "${text}"`);
}

function print(report: ChaosReport): void {
  const {
    violations,
    faults,
    operations,
    membership,
    snapshots,
    pages,
    coordination,
    etcd,
    ...figures
  } = report;
  const lines = (title: string, counts: Readonly<Record<string, unknown>>): void => {
    console.log(title);
    for (const [name, value] of Object.entries(counts))
      console.log(`  ${name.padEnd(34)} ${value}`);
  };
  lines("run", figures);
  lines("faults that took effect", faults);
  if (membership !== undefined) lines("members", membership);
  lines("snapshots", snapshots);
  lines("page files", { ...pages });
  if (coordination !== undefined) lines("locks, leases, watches", { ...coordination });
  if (etcd !== undefined) lines("etcd clients", { ...etcd });
  lines("operations", operations);
  for (const violation of violations) console.log(`FOUND: ${violation}`);
  console.log(
    violations.length === 0
      ? "linearizable; nothing acknowledged is missing, all members agree"
      : `FAILED; repeat the same faults with --seed ${report.seed} --nodes ${report.nodes}`,
  );
}

async function main(settings: NonNullable<ReturnType<typeof parse>>): Promise<number> {
  console.error(`seed ${settings.seed}`);
  const report = await runChaos({
    ...settings,
    root: join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..", ".."),
    folder: join(resolve(settings.dir), `seed-${settings.seed}-pid-${process.pid}`),
    history: settings.history,
    progress: (line) => console.error(line),
  });
  if (settings.json) console.log(JSON.stringify(report));
  else print(report);
  return report.violations.length === 0 ? 0 : 1;
}

await runProgram({ help, parse, main });
