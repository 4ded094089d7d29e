import { fork } from "node:child_process";

export interface SeedWork<Outcome> {
  /** Returns the next seed, or `undefined` to stop. */
  readonly next: () => number | undefined;
  /** The number of worker processes. */
  readonly jobs: number;
  /** The workers' entry script, which must call `serveSeeds`. */
  readonly workerScript: string;
  readonly args: readonly string[];
  readonly onOutcome: (outcome: Outcome) => void;
  /** Aborting kills the workers immediately, even in the middle of a seed. */
  readonly signal?: AbortSignal;
}

/** Runs seeds in worker processes until `next` returns none, and waits for all of them to finish. */
export async function runInWorkers<Outcome>(work: SeedWork<Outcome>): Promise<void> {
  await Promise.all(Array.from({ length: work.jobs }, () => runWorkers(work)));
}

/**
 * Seeds create a lot of short-lived garbage and errors that are never inspected. For stack traces,
 * run a seed alone. They also run so much different code that inlining costs more than it saves.
 */
const workerFlags = [
  "--max-semi-space-size=64",
  "--stack-trace-limit=0",
  "--single-threaded-gc",
  "--max-inlined-bytecode-size-cumulative=200",
];

/**
 * Workers are recycled, because each retains a few simulated worlds. After a few thousand seeds a
 * worker holds a gigabyte and spends a third of its time in garbage collection.
 */
const seedsPerWorkerMax = 500;

/** Runs seeds in a series of worker processes until none are left. */
async function runWorkers<Outcome>(options: SeedWork<Outcome>): Promise<void> {
  let hitSeedLimit: boolean;
  do {
    let seeds = 0;
    const next = () => (seeds++ < seedsPerWorkerMax ? options.next() : undefined);
    await runWorker({ ...options, next });
    hitSeedLimit = seeds > seedsPerWorkerMax;
  } while (hitSeedLimit && !options.signal?.aborted);
}

/** Forks one worker and feeds it seeds, one at a time. */
function runWorker<Outcome>({
  next,
  workerScript,
  onOutcome,
  signal,
  args,
}: SeedWork<Outcome>): Promise<void> {
  const worker = fork(workerScript, args, {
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
      onOutcome(outcome as Outcome);
      if (!signal?.aborted) feed();
    });
    worker.on("error", reject);
    const kill = (): void => void worker.kill("SIGKILL");
    signal?.addEventListener("abort", kill);
    worker.on("exit", (code) => {
      signal?.removeEventListener("abort", kill);
      if (running === undefined || signal?.aborted) resolve();
      else reject(new Error(`the worker running seed ${running} exited with code ${code}`));
    });
    feed();
  });
}

/** The worker's main loop: runs each seed that the parent sends, and returns its outcome. */
export function serveSeeds(run: (seed: number) => Promise<object>): void {
  process.on("message", (seed: number) => {
    run(seed).then(
      (outcome) => process.send?.(outcome),
      (error: unknown) => {
        console.error(`seed ${seed}:`, error);
        process.exit(1);
      },
    );
  });
}
