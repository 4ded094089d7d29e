#!/usr/bin/env node
/** The simulator's command-line entry point. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { type Focus, PLANS, runCampaign, runSeed, type SeedOutcome } from "./campaign.ts";
import { findNondeterminism, neverReached } from "./campaign-verdict.ts";
import { Coverage } from "./cluster/coverage.ts";
import { failureReport, planSummary } from "./report.ts";
import { runPlan } from "./run-plan.ts";
import { serveSeeds } from "./seed-workers.ts";
import type { Plan } from "./swarm/plan.ts";
import { shrinkPlan } from "./swarm/shrink-plan.ts";

const usage = `Runs in-memory clusters under seeded random faults, and checks their invariants.

Usage: npm run faults -- simulate [options]

  --seeds A..B     run seeds A to B, inclusive (default 1..200)
  --seed N         run one seed
  --fresh N        run N new seeds, as CI does
  --change HASH    with --fresh: derive the seeds from this hash, so that reruns match
  --minutes N      run new seeds for N minutes
  --focus NAME     all (default), or directories for many lost, stale, cloned and moved ones
  --replay FILE    run a plan saved by a failure
  --events LINES   with --seed or --replay: print this many of the last events
  --jobs N         number of seeds to run in parallel (default 2)
  --brief          report a failure in one line, without shrinking its plan
  --keep-going     like --brief, and continue with the other seeds

A run of many seeds reruns the first few to check that they are deterministic.

Exit codes:
  0  all invariants held
  1  an invariant was violated, a rare branch was never reached, or a seed was not deterministic
  2  invalid arguments`;

/** The number of seeds that are rerun to check determinism. */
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
    serveSeeds((seed) => runSeed(seed, focus));
    return 0;
  }
  const events = values.events === undefined ? undefined : count("--events", values.events);
  if (values.replay !== undefined) {
    const plan = JSON.parse(readFileSync(values.replay, "utf8")) as Plan;
    return await runSingle(plan, events);
  }
  if (values.seed !== undefined)
    return await runSingle(PLANS[focus](count("--seed", values.seed)), events);
  const jobs = Math.max(1, count("--jobs", values.jobs));
  const { brief, "keep-going": keepsGoing } = values;
  const manner = { jobs, brief, keepsGoing, focus };
  if (values.fresh !== undefined) {
    const first = values.change === undefined ? freshSeed() : seedOfChange(values.change);
    const last = first + count("--fresh", values.fresh) - 1;
    console.log(`fresh seeds: npm run faults -- simulate --seeds ${first}..${last}`);
    const shouldRun = (seed: number) => seed <= last;
    return await runRange({ ...manner, first, shouldRun, total: last - first + 1 });
  }
  if (values.minutes !== undefined) {
    const first = freshSeed();
    const endMs = performance.now() + Number(values.minutes) * 60_000;
    const shouldRun = () => performance.now() < endMs;
    return await runRange({ ...manner, first, shouldRun, total: undefined });
  }
  const [from, to] = (values.seeds ?? "1..200").split("..").map((text) => count("--seeds", text));
  const last = to ?? from!;
  const shouldRun = (seed: number) => seed <= last;
  return await runRange({ ...manner, first: from!, shouldRun, total: last - from! + 1 });
}

/** Runs that start at least a second apart share no seeds. */
function freshSeed(): number {
  return Math.floor(Date.now() / 1000) * 10_000;
}

/** Derives the first seed from a source hash, so that each code change gets its own fixed seeds. */
function seedOfChange(hash: string): number {
  const digits = /^[0-9a-f]{10}/.exec(hash)?.[0];
  if (digits === undefined) {
    throw new RangeError(`--change must be a hash of at least 10 hex digits, got "${hash}"`);
  }
  return Number.parseInt(digits, 16) * 1000;
}

async function runSingle(plan: Plan, events: number | undefined): Promise<number> {
  const result = await runPlan(plan, { tailLines: events ?? reportedEvents });
  if (result.violation !== undefined) {
    console.log(failureReport(result));
    return 1;
  }
  if (events !== undefined) console.log(result.tail.join("\n"));
  const { counts } = result;
  console.log(`seed ${plan.seed}: all invariants held; event hash ${result.eventHash}`);
  console.log(planSummary(plan));
  console.log(
    `${result.events} events, ${counts?.answered} completed operations, ${counts?.unknown} unknown`,
  );
  return 0;
}

interface Range {
  readonly focus: Focus;
  readonly first: number;
  readonly jobs: number;
  readonly brief: boolean;
  /** Whether to continue with the other seeds after a failure. */
  readonly keepsGoing: boolean;
  readonly shouldRun: (seed: number) => boolean;
  readonly total: number | undefined;
}

async function runRange(range: Range): Promise<number> {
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
  const problems = [unreached, findNondeterminism(outcomes, again)];
  for (const problem of problems) if (problem !== undefined) console.log(problem);
  return progress.failures === 0 && problems.every((problem) => problem === undefined) ? 0 : 1;
}

function failureLine({ seed, violation }: SeedOutcome): string {
  return `seed ${seed} breaks ${violation?.rule}: ${violation?.message}`;
}

interface CampaignResult {
  readonly coverage: Coverage;
  /** The failed seed that ended the campaign early. */
  readonly failed: SeedOutcome | undefined;
  /** The first and second outcomes of the seeds that were rerun. */
  readonly outcomes: readonly SeedOutcome[];
  readonly again: readonly SeedOutcome[];
}

/** Runs seeds starting at `first`, then reruns the first few. */
async function campaign(
  { first, shouldRun, jobs, keepsGoing, focus }: Range,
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
      if (shouldRun(seed)) {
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

/** Prints the failure, shrinks its plan, and saves the smaller plan. */
async function explain({ seed, violation }: SeedOutcome, focus: Focus): Promise<void> {
  const plan = PLANS[focus](seed);
  console.log(failureReport(await runPlan(plan, { tailLines: reportedEvents })));
  console.log(
    `to reproduce: npm run faults -- simulate --seed ${seed} --focus ${focus}\nlooking for a smaller plan …`,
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
  console.log(`to replay the smaller plan: npm run faults -- simulate --replay ${file}`);
}

/** Prints a one-line progress report. */
class Progress {
  seeds = 0;
  failures = 0;
  /** The seeds in progress, shown to reveal slow seeds and where to resume. */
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
      `${this.#operations} operations, ${this.failures} failures${at}`
    );
  }
}

function focusOf(text: string): Focus {
  if (Object.hasOwn(PLANS, text)) return text as Focus;
  throw new RangeError(`--focus must be ${Object.keys(PLANS).join(" or ")}, got "${text}"`);
}

function count(name: string, text: string): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0)
    throw new Error(`${name} must be a non-negative integer, got ${text}`);
  return value;
}

try {
  process.exitCode = await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 2;
}
