import { randomInt } from "node:crypto";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { buildOf, commitOf } from "../versions/old-build.js";
import { POD_ACTS, type PodAct } from "./acts.js";
import { whyNoPods } from "./enter.js";
import { runPods } from "./run-pods.js";
import { FIRST_RELEASE } from "./templates.js";

const help = `Replaces three nodes under load the way Kubernetes replaces pods: each new pod gets its own
network and a new address in DNS. Needs root on Linux. No traffic leaves the test's networks.

Usage: npm run pods -- [options] [ACT…]

Acts, run in the order given (default: failover rolling together):
  failover   kill -9 the leader twice, as a baseline for the other acts
  rolling    replace the pods one by one, keeping their volumes
  empty      replace the pods one by one, with empty volumes
  together   replace all three pods at once, keeping their volumes
  upgrade    start on the first release (${FIRST_RELEASE}) and upgrade to this checkout. Must be the
             first act. Cannot be combined with empty, because an empty volume would not find a
             cluster that was bootstrapped with the old names

Options:
  --seed N       repeat a run's load (default: random, printed)
  --dir DIR      folder for logs and the history, kept after a failure (default ./.chaos)
  --keep         always keep the logs and history
  --if-possible  skip with exit code 0 if the machine is unsuitable or the first release is missing
  --sabotage     make clients record wrong results; the run must then fail
  --help

Exit codes: 0 passed, 1 a guarantee was broken, 2 bad arguments or an unsuitable machine.`;

const usual: readonly PodAct[] = ["failover", "rolling", "together"];
const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..", "..", "..");
const noFirstRelease = `this clone does not have commit ${FIRST_RELEASE}; run git fetch --unshallow`;

function parse() {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      dir: { type: "string", default: ".chaos" },
      keep: { type: "boolean", default: false },
      "if-possible": { type: "boolean", default: false },
      sabotage: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const { dir, keep, sabotage, "if-possible": mayBeImpossible } = values;
  const seed = Number(values.seed);
  if (!Number.isSafeInteger(seed)) throw new RangeError("--seed must be an integer");
  const acts = positionals.length === 0 ? usual : positionals.map(actOf);
  if (acts.lastIndexOf("upgrade") > 0) throw new RangeError("upgrade must be the first act");
  if (acts.includes("upgrade") && acts.includes("empty")) {
    throw new RangeError("empty cannot follow upgrade, which changes the pods' names");
  }
  return { acts, seed, keep, sabotage, mayBeImpossible, folder: resolve(dir) };
}

function actOf(name: string): PodAct {
  if (Object.hasOwn(POD_ACTS, name)) return name as PodAct;
  throw new RangeError(`unknown act "${name}"`);
}

async function main(settings: NonNullable<ReturnType<typeof parse>>): Promise<number> {
  const { acts, seed, folder, mayBeImpossible, ...asked } = settings;
  const isUpgrade = acts.includes("upgrade");
  const commit = isUpgrade ? await commitOf(FIRST_RELEASE, root).catch(() => undefined) : undefined;
  const why = whyNoPods() ?? (isUpgrade && commit === undefined ? noFirstRelease : undefined);
  if (why !== undefined) {
    console.log(`pods skipped: ${why}`);
    return mayBeImpossible ? 0 : 2;
  }
  console.error(`seed ${seed}`);
  const versions = join(folder, "versions");
  const report = await runPods({
    ...asked,
    acts,
    seed,
    root,
    olderRoot: commit && (await buildOf(commit, { root, folder: versions })).root,
    folder: join(folder, `pods-${seed}-pid-${process.pid}`),
    progress: (line) => console.error(line),
  });
  const { longestMs, failures, violations, acknowledged } = report;
  console.log(`${acknowledged} writes acknowledged; longest write outage per act:`);
  for (const [act, ms] of Object.entries(longestMs)) console.log(`${act.padEnd(10)} ${ms} ms`);
  for (const failure of failures) console.log(`client error: ${failure}`);
  for (const violation of violations) console.log(`FOUND: ${violation}`);
  return violations.length === 0 ? 0 : 1;
}

await runProgram({ help, parse, main });
