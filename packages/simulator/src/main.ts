#!/usr/bin/env node
/** Runs simulations, as `usage` says. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { type Focus, PLANS, runCampaign, type SeedOutcome, serveSeeds } from "./campaign.js";
import { neverReached, notTheSame } from "./campaign-verdict.js";
import { Coverage } from "./cluster/coverage.js";
import { failureReport, planSummary } from "./report.js";
import { runPlan } from "./run-plan.js";
import type { Plan } from "./swarm/plan.js";
import { shrinkPlan } from "./swarm/shrink-plan.js";

const usage = `Runs clusters in memory, with every fault that their seeds draw, and checks what they promise.

Usage: npm run simulate -- [options]
  --seeds A..B     seeds A to B, both included (1..200)
  --seed N         one seed, with its newest events
  --fresh N        N seeds that nobody ran before, as CI does
  --change HASH    with --fresh: drawn from what is tested, the same again next time
  --minutes N      fresh seeds for that long
  --focus NAME     all (default), or directories: many that are lost, set back, copied and moved
  --replay FILE    a plan that a failure left behind
  --events LINES   of one seed or plan: how many of its newest events to show
  --jobs N         seeds at a time (2)
  --brief          tell a failure in one line, without looking for a smaller plan
  --keep-going     the same, and go on with the other seeds

A run of many seeds runs the first of them again: the same seed must be the same run.
Exit codes: 0  every promise held
            1  one was broken, a rare branch was never reached, or a seed was not the same twice
            2  wrong arguments`;

/** How many seeds of a run are run again. */
const repeatedSeeds = 5;
const reportedEvents = 80;

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      seed: { type: "string" },
      seeds: { type: "string" },
      fresh: { type: "string" },
      change: { type: "string" },
      minutes: { type: "string" },
      focus: { type: "string", default: "all" },
      replay: { type: "string" },
      jobs: { type: "string", default: "2" },
      events: { type: "string" },
      brief: { type: "boolean", default: false },
      "keep-going": { type: "boolean", default: false },
      worker: { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    console.log(usage);
    return 0;
  }
  const focus = focusOf(values.focus);
  if (values.worker) {
    serveSeeds(focus);
    return 0;
  }
  const events = values.events === undefined ? undefined : count("--events", values.events);
  if (values.replay !== undefined) {
    const plan = JSON.parse(readFileSync(values.replay, "utf8")) as Plan;
    return await single(plan, events);
  }
  if (values.seed !== undefined)
    return await single(PLANS[focus](count("--seed", values.seed)), events);
  const jobs = Math.max(1, count("--jobs", values.jobs));
  const { brief, "keep-going": keepsGoing } = values;
  const manner = { jobs, brief, keepsGoing, focus };
  if (values.fresh !== undefined) {
    const first = values.change === undefined ? freshSeed() : seedOfChange(values.change);
    const last = first + count("--fresh", values.fresh) - 1;
    console.log(`fresh seeds: npm run simulate -- --seeds ${first}..${last}`);
    const goesOn = (seed: number) => seed <= last;
    return await many({ ...manner, first, goesOn, total: last - first + 1 });
  }
  if (values.minutes !== undefined) {
    const first = freshSeed();
    const endMs = performance.now() + Number(values.minutes) * 60_000;
    const goesOn = () => performance.now() < endMs;
    return await many({ ...manner, first, goesOn, total: undefined });
  }
  const [from, to] = (values.seeds ?? "1..200").split("..").map((text) => count("--seeds", text));
  const last = to ?? from!;
  const goesOn = (seed: number) => seed <= last;
  return await many({ ...manner, first: from!, goesOn, total: last - from! + 1 });
}

/** Runs that begin in different seconds share no seeds. */
function freshSeed(): number {
  return Math.floor(Date.now() / 1000) * 10_000;
}

/** Other seeds for every change of the sources, and the same ones whenever that is run again. */
function seedOfChange(hash: string): number {
  const digits = /^[0-9a-f]{10}/.exec(hash)?.[0];
  if (digits === undefined) {
    throw new RangeError(`--change must be a hash of at least 10 hex digits, got "${hash}"`);
  }
  return Number.parseInt(digits, 16) * 1000;
}

async function single(plan: Plan, events: number | undefined): Promise<number> {
  const result = await runPlan(plan, { tailLines: events ?? reportedEvents });
  if (result.violation !== undefined) {
    console.log(failureReport(result));
    return 1;
  }
  if (events !== undefined) console.log(result.tail.join("\n"));
  const { counts } = result;
  console.log(`seed ${plan.seed}: every promise held; event hash ${result.eventHash}`);
  console.log(planSummary(plan));
  console.log(`${result.events} events, ${counts?.answered} answers, ${counts?.unknown} unknown`);
  return 0;
}

interface Range {
  readonly focus: Focus;
  readonly first: number;
  readonly jobs: number;
  readonly brief: boolean;
  /** Whether a failure leaves the other seeds running. */
  readonly keepsGoing: boolean;
  readonly goesOn: (seed: number) => boolean;
  readonly total: number | undefined;
}

async function many(range: Range): Promise<number> {
  const progress = new Progress(range.total);
  const { coverage, failed, outcomes, again } = await campaign(range, progress);
  progress.end();
  if (failed !== undefined) {
    if (range.brief) console.log(failureLine(failed));
    else await explain(failed, range.focus);
    return 1;
  }
  const names = [...coverage.counts].map(
    ([name, times]) => `  ${String(times).padStart(9)}  ${name}`,
  );
  console.log(["rare branches reached:", ...names].join("\n"));
  const unreached = range.focus === "all" ? neverReached(coverage, progress.seeds) : undefined;
  const problems = [unreached, notTheSame(outcomes, again)];
  for (const problem of problems) if (problem !== undefined) console.log(problem);
  return progress.failures === 0 && problems.every((problem) => problem === undefined) ? 0 : 1;
}

function failureLine({ seed, violation }: SeedOutcome): string {
  return `seed ${seed} breaks ${violation?.rule}: ${violation?.message}`;
}

interface CampaignResult {
  readonly coverage: Coverage;
  /** The seed that ended the campaign early. */
  readonly failed: SeedOutcome | undefined;
  /** Of the seeds that were run again, and what came of them then. */
  readonly outcomes: readonly SeedOutcome[];
  readonly again: readonly SeedOutcome[];
}

/** Runs seeds from `first` on, and at last the first of them again. */
async function campaign(
  { first, goesOn, jobs, keepsGoing, focus }: Range,
  progress: Progress,
): Promise<CampaignResult> {
  let seed = first;
  let repeated = first;
  let failed: SeedOutcome | undefined;
  const coverage = new Coverage();
  const outcomes = new Map<number, SeedOutcome>();
  const again: SeedOutcome[] = [];
  const stop = new AbortController();
  await runCampaign({
    signal: stop.signal,
    jobs,
    focus,
    workerScript: fileURLToPath(import.meta.url),
    next: () => {
      if (failed !== undefined) return undefined;
      if (goesOn(seed)) {
        progress.running.add(seed);
        return seed++;
      }
      return repeated < Math.min(seed, first + repeatedSeeds) ? repeated++ : undefined;
    },
    onOutcome: (outcome) => {
      if (outcomes.has(outcome.seed)) {
        again.push(outcome);
        return;
      }
      if (outcome.seed < first + repeatedSeeds) outcomes.set(outcome.seed, outcome);
      coverage.merge(new Map(outcome.coverage));
      progress.add(outcome);
      if (outcome.violation === undefined) return;
      if (keepsGoing) {
        console.log(failureLine(outcome));
        return;
      }
      failed ??= outcome;
      stop.abort();
    },
  });
  return { coverage, failed, outcomes: [...outcomes.values()], again };
}

/** Prints the failure, looks for a smaller plan that fails alike, and keeps that. */
async function explain({ seed, violation }: SeedOutcome, focus: Focus): Promise<void> {
  const plan = PLANS[focus](seed);
  console.log(failureReport(await runPlan(plan, { tailLines: reportedEvents })));
  console.log(
    `again: npm run simulate -- --seed ${seed} --focus ${focus}\nlooking for a smaller plan …`,
  );
  const small = await shrinkPlan(plan, async (candidate) => {
    const result = await runPlan(candidate);
    return result.violation?.rule === violation?.rule;
  });
  const directory = ".tmp/simulate";
  mkdirSync(directory, { recursive: true });
  const file = `${directory}/seed-${seed}.json`;
  writeFileSync(file, `${JSON.stringify(small, undefined, 2)}\n`);
  console.log(failureReport(await runPlan(small, { tailLines: reportedEvents })));
  console.log(`the smaller plan again: npm run simulate -- --replay ${file}`);
}

/** One line that says how fast it goes and how far it is. */
class Progress {
  seeds = 0;
  failures = 0;
  /** Named in the line, so that a slow seed shows, and a run that was ended can be continued. */
  readonly running = new Set<number>();
  readonly #total: number | undefined;
  readonly #startedMs = performance.now();
  #simulatedMs = 0;
  #operations = 0;
  #shownMs = 0;

  constructor(total: number | undefined) {
    this.#total = total;
  }

  add(outcome: SeedOutcome): void {
    this.seeds += 1;
    this.running.delete(outcome.seed);
    this.#simulatedMs += outcome.simulatedMs;
    this.#operations += outcome.operations;
    if (outcome.violation !== undefined) this.failures += 1;
    const { isTTY } = process.stderr;
    if (performance.now() - this.#shownMs < (isTTY ? 500 : 30_000)) return;
    this.#shownMs = performance.now();
    process.stderr.write(isTTY ? `\r${this.#line()}` : `${this.#line()}\n`);
  }

  end(): void {
    if (process.stderr.isTTY) process.stderr.write("\n");
    console.log(this.#line());
  }

  #line(): string {
    const seconds = (performance.now() - this.#startedMs) / 1000;
    const hours = this.#simulatedMs / 3_600_000;
    const at = this.running.size === 0 ? "" : `, at seed ${Math.min(...this.running)}`;
    const of = this.#total === undefined ? "" : ` of ${this.#total}`;
    return (
      `${this.seeds}${of} seeds in ${seconds.toFixed(0)} s, ` +
      `${(this.seeds / seconds).toFixed(1)} seeds/s, ${hours.toFixed(2)} h simulated, ` +
      `${this.#operations} answers, ${this.failures} failures${at}`
    );
  }
}

function focusOf(text: string): Focus {
  if (Object.hasOwn(PLANS, text)) return text as Focus;
  throw new RangeError(`--focus must be ${Object.keys(PLANS).join(" or ")}, got "${text}"`);
}

function count(name: string, text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0) throw new Error(`${name}: not a count: ${text}`);
  return value;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 2;
}
