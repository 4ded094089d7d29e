import { randomInt } from "node:crypto";
import { mkdir, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { runOwnership } from "./run-ownership.js";

const help = `Shares a data directory between continuously writing processes. Kills and freezes them,
exhausts their file descriptors, and deletes, moves and copies the directory or its lock files. Two
processes must never have the log open, and every acknowledged write must survive unless its
directory was deleted. Linux only.

Usage: npm run ownership -- [options]

  --faults N       number of faults (default 60)
  --processes N    number of processes, 2 to 8 (default: random)
  --platform NAME  use the code paths of another platform, such as darwin
  --seed N         repeat a run's faults (default: random, printed)
  --dir PATH       data folder, kept after a failure (default ./.chaos)
  --help

Exit codes: 0 passed, 1 a guarantee was broken, 2 bad arguments.`;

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
  const progress = (line: string): void => console.error(line);
  console.log(JSON.stringify(await runOwnership({ ...options, folder, progress })));
  await rm(folder, { recursive: true });
  return 0;
}

await runProgram({ help, parse, main });
