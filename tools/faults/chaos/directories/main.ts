import { randomInt } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { runLostDirectories } from "./lost-directories.js";

const help = `Runs three members as processes under load, deletes, copies and sets back their data directories, and lets
a second cluster have the address of one of them. Every acknowledged write must be there at the end.

Usage: npm run directories -- [options]

  --strikes N  how often a member is struck (default 20)
  --seed N     draws the same strikes again (default: drawn, and printed)
  --dir PATH   where the data goes (default ./.chaos)
  --help

Exit codes: 0 nothing found, 1 a promise was broken, 2 wrong arguments.`;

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
    root: join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..", "..", ".."),
    folder,
    seed,
    strikes,
    progress: (line) => console.error(line),
  });
  console.log(JSON.stringify(report));
  return report.violations.length === 0 ? 0 : 1;
}

await runProgram({ help, parse, main });
