import { randomInt } from "node:crypto";
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { runProgram } from "../run-program.js";
import { buildOf, commitOf } from "../versions/old-build.js";
import { ALL_ROUNDS, roundOptions, runAnyRound } from "./any-round.js";
import { TREND_MINUTES_MIN } from "./application/application-plan.js";
import { playApplication, reportApplication } from "./application/play-application.js";
import type { RoundOptions } from "./participant-process.js";
import { APIS, ROUNDS, replayCommand } from "./plan.js";

const roundNames = [...ALL_ROUNDS, "application"] as const;

const help = `Runs jobs through queue() and BullMQ in processes that share a directory, and kills and blocks
those processes. Payloads, results and errors range from 0 bytes to beyond the limit. Each seed has
four rounds for each API: one with room, and one each in which the backlog, the results and the
errors fill the store. Every job must run with its data, finish once, and leave no keys behind.

With --old, these further rounds run only if --round names them. The last three need queue().

  pool      The host's thread pool is saturated. Writes, jobs and a lock must go on.
  expiry    Up to 400,000 keys expire at once. Lists and jobs must not wait for their removal.
  features  Steps, waits, children, hooks, dedupe, batches and repairs, while processes are also
            frozen and restarted. No stored step may run again, and no signal may be lost.
  crashes   A job that kills its worker must fail alone, and slots must fill after a crash loop.
  steps     Steps fill the store. Every job must end, concurrency must hold, and failed jobs stay.

The round application runs only if --round names it. A shop runs for --minutes (default 1) through an
upgrade, deploys, kills and a restore. Its books must balance. From ${TREND_MINUTES_MIN} minutes on, its memory,
descriptors and disk must also stay flat, and its journal and chart are kept.

Usage: npm run job-faults -- [options]

  --seed N        the first seed; repeats a run's plans, but not its timing (default: random)
  --seeds N       number of consecutive seeds (default 1)
  --minutes N     start new seeds for this long instead
  --api NAME      only ${APIS.join(" or ")}
  --round NAME    only one of ${roundNames.join(", ")}
  --quick         block for 1 to 3 s only; otherwise one block per round lasts 12 to 35 s.
                  In the further rounds, also run fewer jobs and faults
  --build PATH    test another built checkout
  --old REVISION  test a commit of this repository, built once in DIR/versions
  --dir DIR       folder for data and journals, kept after a failure (default ./.chaos)
  --judge FOLDER  judge and draw the journal of an earlier round application instead
  --help

Exit codes: 0 passed, 1 a guarantee was broken or a round proved too little, 2 bad arguments.`;

function parse() {
  const { values } = parseArgs({
    options: {
      seed: { type: "string", default: String(randomInt(1, 2 ** 31)) },
      seeds: { type: "string" },
      minutes: { type: "string" },
      api: { type: "string" },
      round: { type: "string" },
      quick: { type: "boolean", default: false },
      build: { type: "string" },
      old: { type: "string" },
      dir: { type: "string", default: ".chaos" },
      judge: { type: "string" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return undefined;
  const { seeds, minutes, build, old } = values;
  if (seeds && minutes) throw new RangeError("pass either --seeds or --minutes");
  if (build && old) throw new RangeError("pass either --build or --old");
  if (build !== undefined && !existsSync(join(build, "lib", "jobs.cjs"))) {
    throw new RangeError(`--build must be a built checkout, but ${build} has no lib/jobs.cjs`);
  }
  const usual = old ? ROUNDS : ALL_ROUNDS;
  const named = chosen("round", values.round, values.round ? roundNames : usual);
  const rounds = named.filter((round) => round !== "application");
  const isApplication = named.includes("application");
  if (isApplication && (seeds || values.quick))
    throw new RangeError("the round application takes --minutes instead of --seeds or --quick");
  if (values.judge !== undefined && !existsSync(join(values.judge, "journal.jsonl")))
    throw new RangeError(
      `--judge must be a round's folder, but ${values.judge} has no journal.jsonl`,
    );
  if (values.api === "bullmq" && !rounds.some((round) => roundOptions(0, "bullmq", round, "full")))
    throw new RangeError(`the round ${values.round} needs --api queue`);
  const unlimited = Number.POSITIVE_INFINITY;
  return {
    firstSeed: integer("seed", values.seed, 0),
    seeds: minutes === undefined ? integer("seeds", seeds ?? "1", 1) : unlimited,
    durationMs: minutes === undefined ? unlimited : integer("minutes", minutes, 1) * 60_000,
    apis: chosen("api", values.api, APIS),
    rounds,
    applicationMinutes: isApplication ? integer("minutes", minutes ?? "1", 1) : undefined,
    judge: values.judge,
    hasLongBlock: !values.quick,
    build: build && resolve(build),
    old,
    dir: resolve(values.dir),
  };
}

type Settings = NonNullable<ReturnType<typeof parse>>;

function integer(name: string, text: string, min: number): number {
  if (/^\d{1,15}$/.test(text) && Number(text) >= min) return Number(text);
  throw new RangeError(`--${name} must be an integer of at least ${min}, got "${text}"`);
}

function chosen<T>(name: string, text: string | undefined, all: readonly T[]): T[] {
  const matches = all.filter((one) => text === undefined || one === text);
  if (matches.length > 0) return matches;
  throw new RangeError(`--${name} must be one of ${all.join(", ")}, got "${text}"`);
}

async function buildUnderTest({ build, old, dir }: Settings): Promise<string> {
  const root = join(import.meta.dirname, "..", "..", "..", "..", "..");
  if (old === undefined) return build ?? root;
  const commit = await commitOf(old, root);
  console.error(`building ${commit} unless it is cached …`);
  return (await buildOf(commit, { root, folder: join(dir, "versions") })).root;
}

/** Resolves to whether the round has passed. */
async function play(
  planOptions: RoundOptions,
  build: string,
  settings: Settings,
): Promise<boolean> {
  const { seed, round } = planOptions;
  const api = "api" in planOptions ? planOptions.api : "queue";
  const folder = join(settings.dir, `jobs-${seed}-${api}-${round}-pid-${process.pid}`);
  const { summary, failures } = await runAnyRound({ planOptions, build, folder });
  console.log(`seed ${seed}, ${api}, ${round}: ${summary}`);
  if (failures.length === 0) {
    await rm(folder, { recursive: true });
    return true;
  }
  const target = settings.old ? ` --old ${settings.old}` : settings.build && ` --build ${build}`;
  for (const failure of failures) console.log(`  ${failure}`);
  console.log(
    `  data and journal: ${folder}\n  replay: ${replayCommand(planOptions)}${target ?? ""}`,
  );
  return false;
}

async function main(settings: Settings): Promise<number> {
  const { firstSeed, seeds, durationMs, apis, hasLongBlock } = settings;
  const scale = hasLongBlock ? "full" : "quick";
  if (settings.judge !== undefined) return reportApplication(settings.judge) ? 0 : 1;
  const build = await buildUnderTest(settings);
  const { applicationMinutes: minutes, dir } = settings;
  if (minutes !== undefined)
    return (await playApplication(
      { round: "application", seed: firstSeed, minutes },
      { build, dir },
    ))
      ? 0
      : 1;
  const endMs = performance.now() + durationMs;
  const passed: boolean[] = [];
  for (let seed = firstSeed; seed < firstSeed + seeds && performance.now() < endMs; seed++) {
    console.error(`seed ${seed}`);
    for (const api of apis) {
      for (const round of settings.rounds) {
        const options = roundOptions(seed, api, round, scale);
        if (options !== undefined) passed.push(await play(options, build, settings));
      }
    }
  }
  console.log(`${passed.filter(Boolean).length} of ${passed.length} rounds passed`);
  return passed.every(Boolean) ? 0 : 1;
}

await runProgram({ help, parse, main });
