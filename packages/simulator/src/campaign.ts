import { fork } from "node:child_process";
import type { Violation } from "./checkers/witness.js";
import { runPlan } from "./run-plan.js";
import { drawDirectoryPlan } from "./swarm/directory-plan.js";
import { drawPlan } from "./swarm/draw-plan.js";

/** The plan generators, by `--focus` name. */
export const PLANS = { all: drawPlan, directories: drawDirectoryPlan } as const;
export type Focus = keyof typeof PLANS;

export interface SeedOutcome {
  readonly seed: number;
  readonly violation: Violation | undefined;
  readonly eventHash: string;
  readonly simulatedMs: number;
  readonly operations: number;
  readonly coverage: readonly (readonly [string, number])[];
}

export interface CampaignOptions {
  /** Returns the next seed, or `undefined` to stop. */
  readonly next: () => number | undefined;
  /** @defaultValue "all" */
  readonly focus?: Focus;
  /** The number of worker processes. With 1, seeds run in this process. */
  readonly jobs: number;
  /** The workers' entry script, which must call `serveSeeds`. */
  readonly workerScript: string;
  readonly onOutcome: (outcome: SeedOutcome) => void;
  /** Aborting kills the workers immediately, even in the middle of a seed. */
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

/** Runs seeds until `next` returns none, and waits for all of them to finish. */
export async function runCampaign(options: CampaignOptions): Promise<void> {
  const { jobs, next, onOutcome, focus } = options;
  if (jobs > 1) {
    await Promise.all(Array.from({ length: jobs }, () => runWorkers(options)));
    return;
  }
  for (let seed = next(); seed !== undefined; seed = next()) onOutcome(await runSeed(seed, focus));
}

/**
 * Seeds create a lot of short-lived garbage and errors that are never inspected. For stack traces,
 * run a seed alone. They also run so much different code that V8's optimizing compiler would take
 * 40 % of the time. `--interrupt-budget` delays it, and exists only in Node.js 20.
 */
const workerFlags = [
  "--max-semi-space-size=64",
  "--stack-trace-limit=0",
  "--single-threaded-gc",
  "--max-inlined-bytecode-size-cumulative=200",
  ...(process.versions.node.startsWith("20.") ? ["--interrupt-budget=500000"] : []),
];

/**
 * Workers are recycled, because each retains a few simulated worlds. After a few thousand seeds a
 * worker holds a gigabyte and spends a third of its time in garbage collection.
 */
const seedsPerWorkerMax = 500;

/** Runs seeds in a series of worker processes until none are left. */
async function runWorkers(options: CampaignOptions): Promise<void> {
  let hitSeedLimit: boolean;
  do {
    let seeds = 0;
    const next = () => (seeds++ < seedsPerWorkerMax ? options.next() : undefined);
    await runWorker({ ...options, next });
    hitSeedLimit = seeds > seedsPerWorkerMax;
  } while (hitSeedLimit && !options.signal.aborted);
}

/** Forks one worker and feeds it seeds, one at a time. */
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
      else reject(new Error(`the worker running seed ${running} exited with code ${code}`));
    });
    feed();
  });
}

/** The worker's main loop: runs each seed that the parent sends, and returns its outcome. */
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
