import { fork } from "node:child_process";
import type { Violation } from "./checkers/witness.js";
import { runPlan } from "./run-plan.js";
import { drawDirectoryPlan } from "./swarm/directory-plan.js";
import { drawPlan } from "./swarm/draw-plan.js";

/** What a seed can stand for, by the names of `--focus`. */
export const PLANS = { all: drawPlan, directories: drawDirectoryPlan } as const;
export type Focus = keyof typeof PLANS;

/** What is known of one finished seed. */
export interface SeedOutcome {
  readonly seed: number;
  readonly violation: Violation | undefined;
  readonly eventHash: string;
  readonly simulatedMs: number;
  readonly operations: number;
  readonly coverage: readonly (readonly [string, number])[];
}

export interface CampaignOptions {
  /** Gives the next seed, or nothing when no more shall start. */
  readonly next: () => number | undefined;
  /** @defaultValue "all" */
  readonly focus?: Focus;
  /** Processes that run seeds side by side; 1 runs them in this one. */
  readonly jobs: number;
  /** The script that a process of its own runs; it must call `serveSeeds`. */
  readonly workerScript: string;
  readonly onOutcome: (outcome: SeedOutcome) => void;
  /** Aborting ends the processes at once, in the middle of their seeds. */
  readonly signal: AbortSignal;
}

/** Runs one seed in this process. */
export async function runSeed(seed: number, focus: Focus = "all"): Promise<SeedOutcome> {
  const result = await runPlan(PLANS[focus](seed));
  return {
    seed,
    violation: result.violation,
    eventHash: result.eventHash,
    simulatedMs: result.simulatedMs,
    operations: result.counts?.answered ?? 0,
    coverage: [...result.coverage],
  };
}

/** Runs many seeds; resolves when every seed that was started has ended. */
export async function runCampaign(options: CampaignOptions): Promise<void> {
  const { jobs, next, onOutcome, focus } = options;
  if (jobs > 1) {
    await Promise.all(Array.from({ length: jobs }, () => runWorkers(options)));
    return;
  }
  for (let seed = next(); seed !== undefined; seed = next()) onOutcome(await runSeed(seed, focus));
}

/**
 * A seed allocates much and keeps little, and makes many errors that nobody reads: run by itself, it
 * shows where they came from.
 */
const workerFlags = ["--max-semi-space-size=64", "--stack-trace-limit=0"];

/**
 * A process keeps a few of the worlds that it has simulated. After some thousand seeds it has a gigabyte, and
 * spends a third of its time on collecting garbage.
 */
const seedsOfWorkerMax = 500;

/** Runs seeds in one process after the other, until there are no more. */
async function runWorkers(options: CampaignOptions): Promise<void> {
  let isTired: boolean;
  do {
    let seeds = 0;
    const next = () => (seeds++ < seedsOfWorkerMax ? options.next() : undefined);
    await runWorker({ ...options, next });
    isTired = seeds > seedsOfWorkerMax;
  } while (isTired && !options.signal.aborted);
}

/** Feeds one process of its own with seeds, one at a time. */
function runWorker({
  next,
  workerScript,
  onOutcome,
  signal,
  focus = "all",
}: CampaignOptions): Promise<void> {
  const worker = fork(workerScript, ["--worker", "--focus", focus], {
    execArgv: [...process.execArgv, ...workerFlags],
  });
  return new Promise((resolve, reject) => {
    let running: number | undefined;
    const feed = (): void => {
      running = next();
      if (running === undefined) worker.disconnect();
      else worker.send(running);
    };
    worker.on("message", (outcome) => {
      onOutcome(outcome as SeedOutcome);
      if (!signal.aborted) feed();
    });
    worker.on("error", reject);
    const kill = (): void => void worker.kill("SIGKILL");
    signal.addEventListener("abort", kill);
    worker.on("exit", (code) => {
      signal.removeEventListener("abort", kill);
      if (running === undefined || signal.aborted) resolve();
      else reject(new Error(`the process of seed ${running} ended with code ${code}`));
    });
    feed();
  });
}

/** What a worker does: runs the seeds that its parent sends, one at a time, and answers each. */
export function serveSeeds(focus: Focus = "all"): void {
  process.on("message", (seed: number) => {
    runSeed(seed, focus).then(
      (outcome) => process.send?.(outcome),
      (error: unknown) => {
        console.error(`seed ${seed}:`, error);
        process.exit(1);
      },
    );
  });
}
