import { existsSync } from "node:fs";
import { join } from "node:path";
import { option, ROOT, runTool, UsageError, type ValuesOf } from "../../../harness/index.ts";
import { playRounds, type Round } from "../play-rounds.ts";
import { ALL_ROUNDS, roundOptions, runAnyRound } from "./any-round.ts";
import { JUDGED_MINUTES_MIN } from "./application/application-plan.ts";
import { playApplication, reportApplication } from "./application/play-application.ts";
import { APIS, replayCommand } from "./plan.ts";

const about = `Runs jobs through queue() and BullMQ in processes that share a directory, and kills and blocks
those processes. Payloads, results and errors range from 0 bytes to beyond the limit. Each seed has
four rounds for each API: one with room, and one each in which the backlog, the results and the
errors fill the store. Every job must run with its data, finish once, and leave no keys behind.

These further rounds follow. The last three need queue().

  pool      The host's thread pool is saturated. Writes, jobs and a lock must go on.
  expiry    Up to 400,000 keys expire at once. Lists and jobs must not wait for their removal.
  features  Steps, waits, children, hooks, dedupe, batches and repairs, while processes are also
            frozen and restarted. No stored step may run again, and no signal may be lost.
  crashes   A job that kills its worker must fail alone, and slots must fill after a crash loop.
  steps     Steps fill the store. Every job must end, concurrency must hold, and failed jobs stay.

The round application runs only if --round names it. A shop runs for --minutes (default 1) through an
upgrade, deploys, kills and a restore. Its books must balance. From ${JUDGED_MINUTES_MIN} minutes on, its memory,
descriptors and disk must also not grow, and its journal is kept.`;

const roundNames = [...ALL_ROUNDS, "application"] as const;
const options = {
  seed: option.seed("the first seed; repeats a run's plans, but not its timing"),
  seeds: option.integer("number of consecutive seeds (default 1)", undefined),
  minutes: option.integer("start new seeds for this long instead", undefined),
  api: option.choice(`only ${APIS.join(" or ")}`, APIS, undefined),
  round: option.choice(`only one of ${roundNames.join(", ")}`, roundNames, undefined),
  quick: option.flag("run fewer jobs and faults, and no block of 12 to 35 s"),
  build: option.path("test another built checkout", undefined),
  dir: option.path("folder for data and journals, kept after a failure", ".chaos"),
  judge: option.path("judge the folder of an earlier round application instead", undefined),
};
type Values = ValuesOf<typeof options>;

function check({ seeds, minutes, api, round, quick, build, judge }: Values): void {
  if (seeds && minutes) throw new UsageError("pass either --seeds or --minutes");
  if (build && !existsSync(join(build, "lib", "jobs.cjs")))
    throw new UsageError(`--build must be a built checkout, but ${build} has no lib/jobs.cjs`);
  if (judge && !existsSync(join(judge, "journal.jsonl")))
    throw new UsageError(`--judge must be a round's folder, but ${judge} has no journal.jsonl`);
  if (round === "application" && (seeds || quick))
    throw new UsageError("the round application takes --minutes instead of --seeds or --quick");
  if (
    api === "bullmq" &&
    round &&
    (round === "application" || !roundOptions(0, api, round, "full"))
  )
    throw new UsageError(`the round ${round} needs --api queue`);
}

function* roundsOf(values: Values, build: string): Generator<Round> {
  const { seeds = 1, minutes, dir } = values;
  const endMs = minutes && performance.now() + minutes * 60_000;
  const rounds = values.round ? ALL_ROUNDS.filter((one) => one === values.round) : ALL_ROUNDS;
  const target = values.build ? ` --build ${build}` : "";
  for (
    let seed = values.seed;
    endMs ? performance.now() < endMs : seed < values.seed + seeds;
    seed++
  ) {
    for (const api of values.api ? [values.api] : APIS) {
      for (const round of rounds) {
        const planOptions = roundOptions(seed, api, round, values.quick ? "quick" : "full");
        if (planOptions === undefined) continue;
        const folder = join(dir, `jobs-${seed}-${api}-${round}-pid-${process.pid}`);
        const run = () => runAnyRound({ planOptions, build, folder });
        yield {
          name: `seed ${seed}, ${api}, ${round}`,
          folder,
          replay: replayCommand(planOptions) + target,
          run,
        };
      }
    }
  }
}

await runTool({
  name: "job-faults",
  about,
  options,
  async main(values) {
    check(values);
    const { judge, round, seed, minutes = 1, build = ROOT, dir } = values;
    if (judge !== undefined) return reportApplication(judge);
    if (round === "application")
      return await playApplication({ round, seed, minutes }, { build, dir });
    return await playRounds(roundsOf(values, build));
  },
});
