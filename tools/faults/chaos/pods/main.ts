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

const help = `Replaces three nodes under load as Kubernetes replaces pods: each new one has a network and an address of
its own, which a DNS server tells. Needs root on Linux; nothing leaves the networks that it makes.

Usage: npm run pods -- [options] [ACT…]

Acts, carried out in this order (default: failover rolling together):
  failover   kill -9 of the leader, twice, to compare the other acts with
  rolling    new pods one after the other, with their volumes
  empty      the same without volumes
  together   three new pods at once, with their volumes
  upgrade    the pods begin as ones of the first release (${FIRST_RELEASE}), and are replaced by ones of today; comes first.
             The cluster was founded with other names then, so no empty volume finds it: not with empty

Options:
  --seed N      the same random load again (default: drawn, and printed)
  --dir DIR     where logs and the history go; kept when something is found (default ./.chaos)
  --keep        keeps them in any case
  --if-possible say so and end well on a machine that cannot do it, or in a clone without the first release
  --sabotage    clients record wrong answers: the run must then fail
  --help

Exit codes: 0 nothing found, 1 a promise was broken, 2 wrong arguments or a machine that cannot do it.`;

const usual: readonly PodAct[] = ["failover", "rolling", "together"];
const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..", "..", "..");
const noFirstRelease = `this clone does not have ${FIRST_RELEASE}, as a whole one has (git fetch --unshallow)`;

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
  if (acts.lastIndexOf("upgrade") > 0) throw new RangeError("upgrade can only be the first act");
  if (acts.includes("upgrade") && acts.includes("empty")) {
    throw new RangeError("empty cannot follow upgrade, which changes the names of the pods");
  }
  return { acts, seed, keep, sabotage, mayBeImpossible, folder: resolve(dir) };
}

function actOf(name: string): PodAct {
  if (Object.hasOwn(POD_ACTS, name)) return name as PodAct;
  throw new RangeError(`there is no act "${name}"`);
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
  console.log(
    `${acknowledged} writes acknowledged; the longest time for which a client could not write:`,
  );
  for (const [act, ms] of Object.entries(longestMs)) console.log(`${act.padEnd(10)} ${ms} ms`);
  for (const failure of failures) console.log(`a client was told: ${failure}`);
  for (const violation of violations) console.log(`FOUND: ${violation}`);
  return violations.length === 0 ? 0 : 1;
}

await runProgram({ help, parse, main });
