import { mkdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { machineMs } from "../../../harness/index.ts";
import { checkJobs, findWaiting } from "./check-jobs.ts";
import { Crew } from "./crew.ts";
import { History, isFinal, type JobHistory } from "./history.ts";
import { Journal } from "./journal.ts";
import { EXPIRED_KEYS_MIN, type Neighbor } from "./neighbor.ts";
import type { Participant } from "./participant.ts";
import type { ParticipantProcess, RoundSetup } from "./participant-process.ts";
import { drawPlan, type Fault, type Plan, type PlanOptions, type Wave } from "./plan.ts";
import { RoundControl } from "./round-control.ts";
import { type RoundReport, reportOf } from "./round-report.ts";

/** A job may be due for this long beside an idle worker, not counting faults. */
const waitMsMax = 20_000;
/** Ends a round that hangs in any other way. */
const roundMsMax = 240_000;
/** The calls and jobs under a saturated thread pool must end within this time. */
const saturatedMsMax = 90_000;
const inspectEveryMs = 100;
const inspectedAtOnceMax = 200;

/**
 * Runs one plan with real processes on a shared directory, and judges its journal. All processes
 * are gone when this resolves.
 */
export async function runRound(setup: RoundSetup<PlanOptions>): Promise<RoundReport> {
  mkdirSync(setup.folder, { recursive: true });
  await using round = new RoundRun(setup);
  return await round.run();
}

class RoundRun implements AsyncDisposable {
  readonly #plan: Plan;
  readonly #journal: Journal;
  readonly #history: History;
  readonly #control = new RoundControl(sleep);
  readonly #crew: Crew<Participant & Neighbor>;
  readonly #usedCues = new Set<string>();
  readonly #releasedCues: string[] = [];
  #isDrained = false;
  #faultsInFlight = 0;
  #calmSinceMs = 0;
  #faultsDone = 0;

  constructor(setup: RoundSetup<PlanOptions>) {
    this.#plan = drawPlan(setup.planOptions);
    this.#journal = new Journal(setup.folder);
    this.#history = new History(this.#plan);
    this.#crew = new Crew(setup, this.#plan.slots.length, this.#control);
  }

  async run(): Promise<RoundReport> {
    const startMs = machineMs();
    const late = `the round has not ended in ${roundMsMax} ms`;
    const timer = setTimeout(() => this.#control.stop("the queue drains", late), roundMsMax);
    const cutShort = await this.#control.run(this.#play());
    clearTimeout(timer);
    await this.#crew.killAll();
    const history = this.#read();
    const violations = [...history.violations, ...checkJobs(history), ...cutShort];
    const durationMs = machineMs() - startMs;
    return reportOf(history, { violations, faults: this.#faultsDone, durationMs });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#crew.killAll();
    this.#journal[Symbol.dispose]();
  }

  async #play(): Promise<void> {
    const { backlog, faults, startsAlone } = this.#plan;
    const observer = this.#crew.observer;
    await observer.call("configure");
    // BullMQ's queues write their settings when they start, which a full store may refuse.
    await Promise.all(this.#crew.workers.map((worker) => worker.call("configure")));
    for (const wave of backlog) await this.#add(wave);
    const notStarted = [...this.#crew.workers.keys()];
    await this.#startWorkers(startsAlone ? notStarted.splice(0, 1) : notStarted.splice(0));
    this.#control.inBackground(this.#observe());
    const inFlight: Promise<void>[] = [];
    for (const fault of faults) {
      const cue = await this.#control.until(() => this.#runningCue());
      await this.#startWorkers(notStarted.splice(0));
      if (fault.kind === "kill" || fault.kind === "block")
        inFlight.push(this.#control.inBackground(this.#add(fault.wave)));
      await sleep(fault.leadMs);
      const at = await this.#control.until(() => this.#findTarget(fault));
      const striking = this.#control.inBackground(this.#strike(fault, at, cue));
      inFlight.push(striking);
      if (fault.kind !== "block" || !fault.overlaps) await striking;
    }
    await Promise.all(inFlight);
    await this.#drain();
    await this.#checkKeys();
  }

  async #startWorkers(indexes: readonly number[]): Promise<void> {
    await Promise.all(
      indexes.map((at) => this.#crew.workers[at]!.call("work", this.#plan.slots[at]!)),
    );
  }

  async #add({ jobs, from, isBulk }: Wave): Promise<void> {
    const producer = from === undefined ? this.#crew.observer : this.#crew.workers[from]!;
    const names = jobs.map(({ name }) => name);
    await unlessKilled(producer, producer.call("add", names, isBulk));
  }

  /** Returns the name of a running cue that has not set off a fault yet. */
  #runningCue(): string | undefined {
    const history = this.#read();
    const cues = [...history.jobs.values()].filter(({ planned }) => {
      return planned.isCue && !this.#usedCues.has(planned.name);
    });
    if (cues.every(({ add, seen }) => add?.kind !== "added" || seen !== undefined)) {
      this.#control.stop(
        "every fault meets a job",
        "the remaining cues were refused, or have ended early",
      );
    }
    const isRunning = ({ runs }: JobHistory) => runs.some(({ pid }) => !history.wasKilled(pid));
    return cues.find(isRunning)?.planned.name;
  }

  /** Returns the index of the worker to strike, unless the directory is between two hosts. */
  async #findTarget({ target }: Fault): Promise<number | undefined> {
    const host = await this.#crew.findHost();
    if (host === undefined) return undefined;
    return target === "host" ? host : (host + 1) % this.#crew.workers.length;
  }

  async #strike(fault: Fault, at: number, cue: string): Promise<void> {
    const victim = this.#crew.workers[at]!;
    this.#usedCues.add(cue);
    this.#faultsInFlight += 1;
    if (fault.kind === "block") {
      await unlessKilled(victim, victim.block(fault.forMs, fault.computes));
    } else if (fault.kind === "pool") await this.#saturate(fault, at);
    else if (fault.kind === "expiry") await this.#expire(fault, at);
    else {
      this.#journal.write({ kind: "killing", victim: victim.pid });
      await victim.kill();
      this.#journal.write({ kind: "killed", victim: victim.pid });
      this.#crew.replace(at);
      await this.#startWorkers([at]);
    }
    this.#releasedCues.push(cue);
    for (const worker of this.#crew.workers) {
      this.#control.inBackground(
        unlessKilled(worker, worker.call("releaseCues", this.#releasedCues)),
      );
    }
    this.#faultsInFlight -= 1;
    this.#faultsDone += 1;
    this.#calmSinceMs = machineMs();
  }

  /** The pool is freed only after the work, so work that needs the pool fails at any speed. */
  async #saturate(
    { forMs, writtenMib, wave }: Fault & { kind: "pool" },
    at: number,
  ): Promise<void> {
    const { observer, workers } = this.#crew;
    const stop = (message: string) =>
      this.#control.stop("work goes on beside a saturated thread pool", message);
    const { signal } = this.#control;
    await observer.call("lock");
    await workers[at]!.call("saturatePool");
    const late = `the writes and jobs have not ended in ${saturatedMsMax} ms`;
    const timer = setTimeout(() => stop(late), saturatedMsMax).unref();
    const hasEnded = () => wave.jobs.every(({ name }) => this.#read().jobs.get(name)!.seen);
    await Promise.all([
      sleep(forMs, undefined, { signal }),
      observer.call("writeValues", writtenMib).catch(({ message }) => stop(message)),
      this.#add(wave).then(() => this.#control.until(() => hasEnded() || undefined)),
    ]);
    await observer.call("unlock");
    clearTimeout(timer);
    await workers[at]!.call("freePool");
  }

  async #expire({ forMs, keysMax, wave }: Fault & { kind: "expiry" }, at: number): Promise<void> {
    const { observer } = this.#crew;
    await observer.call("lock");
    await observer.call("addBacklog");
    let cache = await observer.call("fillCache", forMs, keysMax);
    for (let longerMs = 2 * forMs; cache.keys < EXPIRED_KEYS_MIN; longerMs *= 2)
      cache = await observer.call("fillCache", longerMs, keysMax);
    // The host then finds all keys expired at once, as after a downtime.
    await this.#crew.workers[at]!.block(cache.withinMs, false);
    await Promise.all([observer.call("callDuringExpiry", cache.keys), this.#add(wave)]);
    await observer.call("unlock");
  }

  /** Reads jobs as they end, before retention removes them, and looks for jobs that are stuck. */
  async #observe(): Promise<void> {
    while (!this.#isDrained) {
      const startMs = machineMs();
      try {
        await this.#inspect(({ planned, runs }) => runs.some((run) => isFinal(planned, run)));
        if (this.#faultsInFlight === 0) await this.#probe();
        await this.#checkWaiting();
      } catch (error) {
        // Calls time out if no process is there to take over.
        if (this.#read().killsBetween(startMs - waitMsMax, machineMs()) === 0) throw error;
        this.#journal.write({ kind: "reported", code: "", message: Object(error).message });
      }
      await sleep(inspectEveryMs, undefined, { signal: this.#control.signal });
    }
  }

  /** Looks for proof that the store has been full. */
  async #probe(): Promise<void> {
    if (this.#plan.hasRoom || this.#read().wasProbeRefused) return;
    await this.#crew.observer.call("probe");
  }

  async #inspect(isWanted: (job: JobHistory) => boolean): Promise<void> {
    const jobs = [...this.#read().jobs.values()]
      .filter((job) => job.seen === undefined && isWanted(job))
      .flatMap(({ id, planned: { name, hasOwnId } }) => {
        return id !== undefined || hasOwnId ? [{ name, id: id ?? name }] : [];
      });
    while (jobs.length > 0) {
      await this.#crew.observer.call("inspect", jobs.splice(0, inspectedAtOnceMax));
    }
  }

  async #checkWaiting(): Promise<void> {
    const sinceMs = machineMs() - waitMsMax;
    if (this.#faultsInFlight > 0 || this.#calmSinceMs > sinceMs) return;
    const found = findWaiting(this.#read(), sinceMs);
    if (found === undefined) return;
    const { name } = found.job.planned;
    // Kills may have used up its attempts, which only the store knows.
    const [state] = await this.#crew.observer.call("inspect", [{ name, id: found.job.id! }]);
    if (this.#read().jobs.get(name)!.seen !== undefined) return;
    const left = await this.#crew.observer.call("countUnfinished");
    this.#control.stop(
      "no job waits beside an idle worker",
      `${name} is still ${state}, and process ${found.pid} has had a free slot and no work for ` +
        `${waitMsMax} ms; ${left} jobs are unfinished`,
    );
  }

  async #drain(): Promise<void> {
    const observer = this.#crew.observer;
    // BullMQ may count each state at another moment, so the jobs themselves have the last word.
    await this.#control.until(async () => {
      if ((await observer.call("countUnfinished")) > 0) return undefined;
      await this.#inspect(() => true);
      const jobs = [...this.#read().jobs.values()];
      return jobs.every(({ id, seen }) => id === undefined || seen !== undefined) || undefined;
    });
    await this.#probe();
    this.#isDrained = true;
  }

  async #checkKeys(): Promise<void> {
    await this.#crew.observer.call("removeFinished");
    await Promise.all(this.#crew.workers.map((worker) => worker.call("closeWorker")));
    const endMs = machineMs() + waitMsMax;
    await this.#control.untilNoKeys(
      () => this.#crew.observer.call("leftoverKeys"),
      () => machineMs() > endMs,
    );
  }

  /** Brings the history up to date. */
  #read(): History {
    for (const entry of this.#journal.read()) this.#history.apply(entry);
    return this.#history;
  }
}

async function unlessKilled(
  callee: ParticipantProcess<Participant & Neighbor>,
  call: Promise<void>,
): Promise<void> {
  try {
    await call;
  } catch (error) {
    if (!callee.isKilled) throw error;
  }
}
