import { randomInt } from "node:crypto";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { buildOf, commitOf } from "./old-build.js";
import { runVersions, type VersionsReport } from "./run-versions.js";

const help = `Upgrades three node processes from an earlier commit to this checkout, one by one and under
load, with a downgrade along the way. Checks that the data directories keep their format until the last
node is upgraded, and that a downgrade is refused after their conversion or the use of a new feature.

Usage: npm run versions -- --old REVISION [options]

  --old REVISION           a commit of this repository, built once in DIR
  --quick                  a plain upgrade, without intermediate downgrades or snapshot transfers
  --if-in-history          skip with exit code 0 if this clone does not have REVISION
  --election-timeout-ms N  the nodes' election timeout (default 1000)
  --seed N                 repeat a run's order (default: random, printed)
  --dir DIR                folder for builds and data (default ./.chaos/versions)
  --json                   print the report as JSON
  --help

Exit codes: 0 passed, 1 a guarantee was broken, 2 bad arguments.`;

function parse() {
  const { values } = parseArgs({
    options: {
      old: { type: "string" },
      quick: { type: "boolean", default: false },
      "if-in-history": { type: "boolean", default: false },
      "election-timeout-ms": { type: "string", default: "1000" },
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      dir: { type: "string", default: ".chaos/versions" },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const { old, dir, json } = values;
  if (old === undefined) throw new RangeError("--old REVISION is required");
  return {
    old,
    json,
    thorough: !values.quick,
    mayBeMissing: values["if-in-history"],
    folder: resolve(dir),
    electionTimeoutMs: positive("election-timeout-ms", values["election-timeout-ms"]),
    seed: positive("seed", values.seed),
  } as const;
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value > 0) return value;
  throw new RangeError(`--${name} must be a positive integer, got "${text}"`);
}

function print({ violations, ...figures }: VersionsReport): void {
  for (const [name, value] of Object.entries(figures)) {
    console.log(`${name.padEnd(18)} ${value ?? "nothing: the older version supports it"}`);
  }
  for (const violation of violations) console.log(`FOUND: ${violation}`);
  if (violations.length === 0) console.log("linearizable; nothing acknowledged is missing");
}

async function main(settings: NonNullable<ReturnType<typeof parse>>): Promise<number> {
  const { old, folder, json, mayBeMissing, ...asked } = settings;
  const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..", "..", "..");
  const commit = await commitOf(old, root).catch((error: Error) => {
    if (!mayBeMissing) throw error;
    console.log(`mixed-version test skipped: this clone does not have commit ${old}.`);
    console.log(`Run git fetch --unshallow. ${error.message.trim().split("\n").at(-1)}`);
    return undefined;
  });
  if (commit === undefined) return 0;
  console.error(`seed ${asked.seed}; building ${commit} unless it is cached …`);
  const older = await buildOf(commit, { root, folder });
  const report = await runVersions({
    ...asked,
    older,
    present: { root },
    folder: join(folder, `seed-${asked.seed}-pid-${process.pid}`),
    progress: (line) => console.error(line),
  });
  if (json) console.log(JSON.stringify(report));
  else print(report);
  return report.violations.length === 0 ? 0 : 1;
}

await runProgram({ help, parse, main });
