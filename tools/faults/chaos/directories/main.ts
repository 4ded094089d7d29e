import { randomInt } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { runLostDirectories } from "./lost-directories.js";

const help = `Wipes, clones and rolls back the data directories of three members under load, and lets a
second cluster borrow a member's address. Every acknowledged write must survive.

Usage: npm run directories -- [options]

  --strikes N  number of faults (default 20)
  --seed N     repeat a run's faults (default: random, printed)
  --dir PATH   data folder (default ./.chaos)
  --help

Exit codes: 0 passed, 1 a guarantee was broken, 2 bad arguments.`;

function parse() {
  const { values } = parseArgs({
    options: {
      strikes: { type: "string", default: "20" },
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      dir: { type: "string", default: ".chaos" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const [strikes, seed] = [values.strikes, values.seed].map(Number) as [number, number];
  if (!(Number.isInteger(strikes) && strikes > 0))
    throw new RangeError("--strikes must be 1 or more");
  if (!Number.isInteger(seed)) throw new RangeError("--seed must be an integer");
  return { strikes, seed, dir: values.dir };
}

async function main({
  strikes,
  seed,
  dir,
}: NonNullable<ReturnType<typeof parse>>): Promise<number> {
  console.error(`seed ${seed}`);
  const folder = join(resolve(dir), `directories-${seed}-pid-${process.pid}`);
  await mkdir(join(folder, "other"), { recursive: true });
  const report = await runLostDirectories({
    folder,
    seed,
    strikes,
    progress: (line) => console.error(line),
  });
  console.log(JSON.stringify(report));
  return report.violations.length === 0 ? 0 : 1;
}

await runProgram({ help, parse, main });
