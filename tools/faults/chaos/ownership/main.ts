import { randomInt } from "node:crypto";
import { mkdir, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { runOwnership } from "./run-ownership.js";

const help = `Shares a data directory between processes that write all the time. Kills and freezes them, takes their file
descriptors, and deletes, moves and copies the directory or its lock files. Two processes must never have the log
open, and every acknowledged write must be there unless its directory was deleted. Linux only.

Usage: npm run ownership -- [options]

  --faults N       how many faults to inflict (default 60)
  --processes N    from 2 to 8 (default: drawn)
  --platform NAME  takes the code paths of another system, such as darwin
  --seed N         draws the same faults again (default: drawn, and printed)
  --dir PATH       where the data goes; it is kept after a failure (default ./.chaos)
  --help

Exit codes: 0 nothing found, 1 a promise was broken, 2 wrong arguments.`;

function parse() {
  const { values } = parseArgs({
    options: {
      faults: { type: "string", default: "60" },
      processes: { type: "string" },
      platform: { type: "string" },
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      dir: { type: "string", default: ".chaos" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  if (!/^[1-9]\d*$/.test(values.faults)) throw new RangeError("--faults must be 1 or more");
  if (!/^\d+$/.test(values.seed)) throw new RangeError("--seed must be an integer");
  if (!/^[2-8]$/.test(values.processes ?? "2")) throw new RangeError("--processes must be 2 to 8");
  const processes = values.processes === undefined ? undefined : Number(values.processes);
  const { dir, platform } = values;
  return { faults: Number(values.faults), seed: Number(values.seed), processes, platform, dir };
}

async function main({ dir, ...options }: NonNullable<ReturnType<typeof parse>>): Promise<number> {
  console.error(`seed ${options.seed}`);
  const folder = join(resolve(dir), `ownership-${options.seed}-pid-${process.pid}`);
  await mkdir(folder, { recursive: true });
  const root = join(import.meta.dirname, "..", "..", "..", "..", "..");
  const progress = (line: string): void => console.error(line);
  console.log(JSON.stringify(await runOwnership({ ...options, root, folder, progress })));
  await rm(folder, { recursive: true });
  return 0;
}

await runProgram({ help, parse, main });
