import { randomInt } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { judgeSoak, type SoakVerdict } from "./judge-soak.js";
import { rowOf } from "./measures.js";
import { runSoak } from "./run-soak.js";
import { graphOf } from "./soak-graph.js";
import type { SoakLine } from "./soak-lines.js";

const help = `Runs three node processes for hours under a steady load with occasional faults. Checks that no
acknowledged write is lost, and that memory, descriptors, disk usage and latency do not grow.

Usage: npm run soak -- [options]

  --minutes N         duration (default 65); from 20 on, the second half is checked for growth
  --out DIR           folder for the record soak.jsonl and the graph soak.svg (default ./.chaos/soak)
  --share N           fraction of the initially measured capacity to offer (default 0.8)
  --per-second-max N  cap on calls per second, for shared machines
  --seed N            repeat a run's faults (default: random, printed)
  --judge FILE        evaluate and draw an earlier soak.jsonl instead
  --json              print the verdict as JSON
  --help

Exit codes: 0 passed, 1 a guarantee was broken or usage grew, 2 bad arguments.`;

function parse() {
  const { values } = parseArgs({
    options: {
      minutes: { type: "string", default: "65" },
      out: { type: "string", default: ".chaos/soak" },
      share: { type: "string", default: "0.8" },
      "per-second-max": { type: "string" },
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      judge: { type: "string" },
      json: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const { "per-second-max": perSecondMax, seed, out, judge, json } = values;
  return {
    minutes: positive("minutes", values.minutes),
    share: positive("share", values.share),
    perSecondMax: perSecondMax === undefined ? undefined : positive("per-second-max", perSecondMax),
    seed: Math.trunc(positive("seed", seed)),
    out: resolve(out),
    judge,
    json,
  } as const;
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new RangeError(`--${name} must be a number above 0, got "${text}"`);
}

type Settings = NonNullable<ReturnType<typeof parse>>;

function run({ out, ...settings }: Settings): Promise<readonly SoakLine[]> {
  console.error(`seed ${settings.seed}`);
  return runSoak({
    ...settings,
    root: join(dirname(fileURLToPath(import.meta.url)), "..", "..", "..", "..", ".."),
    folder: join(out, `data-${settings.seed}-pid-${process.pid}`),
    record: join(out, "soak.jsonl"),
    electionTimeoutMs: 1_000,
    calibrateMs: 10_000,
    everyMs: 10_000,
    collectEvery: 3,
    calmMs: 75_000,
    coordination: true,
    progress: (line) => console.error(line),
  });
}

function print({ problems, measures }: SoakVerdict): void {
  for (const measure of measures) console.log(rowOf(measure));
  if (measures.length === 0) console.log("the run was too short to judge growth");
  for (const problem of problems) console.log(`FOUND: ${problem}`);
  if (problems.length === 0) console.log("nothing acknowledged is missing, nothing grows");
}

async function main(settings: Settings): Promise<number> {
  const { out, judge, json } = settings;
  mkdirSync(out, { recursive: true });
  const lines = judge === undefined ? await run(settings) : recorded(judge);
  const graph = join(out, "soak.svg");
  writeFileSync(graph, graphOf(lines));
  const verdict = judgeSoak(lines);
  if (json) console.log(JSON.stringify(verdict));
  else print(verdict);
  console.error(`wrote the graph to ${graph}`);
  return verdict.problems.length === 0 ? 0 : 1;
}

function recorded(file: string): readonly SoakLine[] {
  const lines = readFileSync(file, "utf8").split("\n");
  return lines.filter((line) => line !== "").map((line) => JSON.parse(line) as SoakLine);
}

await runProgram({ help, parse, main });
