import type { AppProcess } from "../app-process.ts";
import type { Scene } from "../scene.ts";
import { LEASE_MS } from "./locks.ts";

export const QUEUE_NAME = "work";
/** A job may fail once this many of its workers have died. */
const interruptionsMax = 3;

interface JobRun {
  readonly process: AppProcess;
  readonly sinceMs: number;
  isFinished: boolean;
}

/** Runs workers and a schedule, and checks that work is done, and repeated only by its worker's fault. */
export class Jobs {
  readonly #scene: Scene;
  readonly #added: () => readonly string[];
  readonly #runs = new Map<string, JobRun[]>();
  readonly #workers = new Set<AppProcess>();
  readonly #scheduledRuns = new Set<number>();
  readonly #schedulers = new Set<AppProcess>();

  #hasRunSinceQuiet = false;

  /** `added` returns the data of the jobs that must run. */
  constructor(scene: Scene, added: () => readonly string[]) {
    this.#scene = scene;
    this.#added = added;
  }

  async runWorker(process: AppProcess): Promise<void> {
    const { client, library, system } = process;
    const { random } = system;
    const concurrency = random.between(2, 8);
    const handle = async ({ data }: { readonly data: string }): Promise<void> => {
      const run = this.#begin(process, data);
      await process.sleep(
        random.chance(0.1) ? random.uniform(1, 3_000) : random.logUniform(0.1, 50),
      );
      run.isFinished = true;
    };
    this.#workers.add(process);
    const ended = await library.queue<string>(client, QUEUE_NAME).work(handle, { concurrency })
      .closed;
    if (process.mustWork)
      this.#scene.report("progress", `the worker of ${process.name} stopped: ${ended}`);
  }

  /** Runs a schedule until it has had one run after the last fault. */
  async runSchedule(process: AppProcess): Promise<void> {
    const scene = this.#scene;
    const schedule = process.library.schedule(process.client, "tick", "*/3 * * * * *", ({ at }) => {
      if (this.#scheduledRuns.has(at.getTime()))
        scene.report("once", `${process.name} repeats the scheduled run of ${at.toISOString()}`);
      this.#scheduledRuns.add(at.getTime());
      this.#hasRunSinceQuiet = scene.isQuiet;
      scene.count("scheduled runs");
    });
    this.#schedulers.add(process);
    while (!this.#hasRunSinceQuiet) await process.sleep(1_000);
    await schedule.close();
    this.#schedulers.delete(process);
  }

  get unfinished(): string | undefined {
    const isRunning = ({ state }: AppProcess): boolean => state === "running";
    if ([...this.#schedulers].some(isRunning)) return "the schedule does not run";
    if (![...this.#workers].some(isRunning)) return undefined;
    const open = this.#added().find((data) => {
      const runs = this.#runs.get(data) ?? [];
      return runs.length < interruptionsMax && !runs.some(({ isFinished }) => isFinished);
    });
    return open && `the job of ${open} has not run`;
  }

  #begin(process: AppProcess, data: string): JobRun {
    const scene = this.#scene;
    const runs = this.#runs.get(data) ?? [];
    const previous = runs.at(-1);
    const run = { process, sinceMs: process.nowMs, isFinished: false };
    this.#runs.set(data, [...runs, run]);
    process.note(`runs the job of ${data}`);
    scene.count("jobs");
    const cleanStopMs = previous?.process.cleanStopMs;
    if (previous?.isFinished && cleanStopMs !== undefined && scene.lastFaultMs < cleanStopMs)
      scene.report(
        "stop",
        `${process.name} repeats the job of ${data}, which ended in a clean stop`,
      );
    if (previous?.process.mustWork) {
      const { system, name } = previous.process;
      if (!scene.troubles.excuseLoss(system, previous.sinceMs - LEASE_MS, process.nowMs))
        scene.report("neighbor", `${process.name} repeats the job of ${data}, which ${name} had`);
    }
    return run;
  }
}
