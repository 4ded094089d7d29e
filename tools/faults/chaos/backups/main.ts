import { randomInt } from "node:crypto";
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { hasMinio } from "@d-engine/harness";
import { runProgram } from "../run-program.js";
import { LAYOUTS, type PlanOptions, replayCommand } from "./plan.js";
import { runRound } from "./run-round.js";

const help = `Backs up a store to MinIO under writes and jobs, while its processes are killed and stopped and
the target has outages. Then deletes the data directories and restores. The restored store must equal
the original at some revision, which is no older than any lag that was reported.

Usage: npm run backup-faults -- [options]

  --seed N       the first seed; repeats a run's plans, but not its timing (default: SEED, or random)
  --rounds N     rounds for each layout, with consecutive seeds (default 1)
  --layout NAME  only machine (one shared directory) or cluster (three nodes)
  --quick        two faults per round instead of three to six
  --dir DIR      folder for buckets and logs, kept after a failure (default ./.chaos)
  --help

Exit codes: 0 passed, 1 a guarantee was broken or a round proved too little, 2 bad arguments or no MinIO.`;

function parse() {
  const { values } = parseArgs({
    options: {
      seed: { type: "string", default: process.env.SEED ?? String(randomInt(1, 2 ** 31)) },
      rounds: { type: "string", default: "1" },
      layout: { type: "string" },
      quick: { type: "boolean", default: false },
      dir: { type: "string", default: ".chaos" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const layouts = LAYOUTS.filter((layout) => layout === (values.layout ?? layout));
  if (layouts.length === 0) {
    throw new RangeError(`--layout must be ${LAYOUTS.join(" or ")}, got "${values.layout}"`);
  }
  return {
    firstSeed: integer("seed", values.seed, 0),
    rounds: integer("rounds", values.rounds, 1),
    layouts,
    isQuick: values.quick,
    dir: resolve(values.dir),
  };
}

type Settings = NonNullable<ReturnType<typeof parse>>;

function integer(name: string, text: string, min: number): number {
  if (/^\d{1,15}$/.test(text) && Number(text) >= min) return Number(text);
  throw new RangeError(`--${name} must be an integer of at least ${min}, got "${text}"`);
}

/** Resolves to whether the round has passed. */
async function play(options: PlanOptions, dir: string): Promise<boolean> {
  const { seed, layout } = options;
  const folder = join(dir, `backups-${seed}-${layout}-pid-${process.pid}`);
  const beganMs = performance.now();
  const { summary, failures } = await runRound(options, folder);
  const seconds = Math.round((performance.now() - beganMs) / 1_000);
  console.log(`seed ${seed}, ${layout}, ${seconds} s: ${summary}`);
  if (failures.length === 0) {
    await rm(folder, { recursive: true });
    return true;
  }
  for (const failure of failures) console.log(`  ${failure}`);
  console.log(`  bucket and log: ${folder}\n  replay: ${replayCommand(options)}`);
  return false;
}

async function main({ firstSeed, rounds, layouts, isQuick, dir }: Settings): Promise<number> {
  if (!hasMinio()) {
    console.error("cannot run without minio; install it (conda-forge: minio-server)");
    return 2;
  }
  const passed: boolean[] = [];
  for (let seed = firstSeed; seed < firstSeed + rounds; seed++) {
    for (const layout of layouts) passed.push(await play({ seed, layout, isQuick }, dir));
  }
  console.log(`${passed.filter(Boolean).length} of ${passed.length} rounds passed`);
  return passed.every(Boolean) ? 0 : 1;
}

await runProgram({ help, parse, main });
