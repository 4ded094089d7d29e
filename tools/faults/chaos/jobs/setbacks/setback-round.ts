import { mkdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { machineMs } from "../../../../harness/index.ts";
import { Crew } from "../crew.ts";
import { times } from "../draws.ts";
import { Journal, type Stamped } from "../journal.ts";
import type { ParticipantProcess, RoundSetup } from "../participant-process.ts";
import { RoundControl } from "../round-control.ts";
import { failuresOf, type RoundReport } from "../round-report.ts";
import type { SetbackActor, SetbackEvent, Task } from "./setback-actor.ts";
import { drawSetbackPlan, type SetbackOptions, type SetbackPlan } from "./setback-plan.ts";

/** How long a round waits for the next sign of progress. */
const quietMsMax = 45_000;
const roundMsMax = { quick: 280_000, full: 1_200_000 };
/** A last attempt that crashes beside other suspects is repeated, at most this often. */
const repeatedAttemptsMax = 5;

/** Plays the round `crashes` or `steps`. All processes are gone when this resolves. */
export async function runSetbackRound(setup: RoundSetup<SetbackOptions>): Promise<RoundReport> {
  mkdirSync(setup.folder, { recursive: true });
  await using round = new SetbackRound(setup);
  return await round.run(setup.planOptions);
}

class SetbackRound implements AsyncDisposable {
  readonly #plan: SetbackPlan;
  readonly #journal: Journal<SetbackEvent>;
  readonly #control = new RoundControl(sleep);
  readonly #crew: Crew<SetbackActor>;
  readonly #entries: Stamped<SetbackEvent>[] = [];
  readonly #notes: string[] = [];
  #workerAt = 0;

  constructor(setup: RoundSetup<SetbackOptions>) {
    this.#plan = drawSetbackPlan(setup.planOptions);
    this.#journal = new Journal(setup.folder);
    this.#crew = new Crew(setup, this.#plan.isInHost ? 1 : 2, this.#control);
  }

  async run({ round, scale }: SetbackOptions): Promise<RoundReport> {
    const startMs = machineMs();
    const late = () => this.#control.stop("the round ends", `it has taken ${roundMsMax[scale]} ms`);
    const timer = setTimeout(late, roundMsMax[scale]);
    const cutShort = await this.#control.run(this.#play(round));
    clearTimeout(timer);
    const violations = this.#read().filter((entry) => entry.kind === "violation");
    const reports = this.#read().filter((entry) => entry.kind === "reported");
    return {
      summary: `${((machineMs() - startMs) / 1_000).toFixed(1)} s; ${this.#notes.join("; ")}`,
      failures: failuresOf([...violations, ...cutShort], reports, []),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#crew.killAll();
    this.#journal[Symbol.dispose]();
  }

  get #worker(): ParticipantProcess<SetbackActor> {
    return this.#crew.workers[this.#workerAt]!;
  }

  async #play(round: SetbackOptions["round"]): Promise<void> {
    const host = await this.#control.until(() => this.#crew.findHost());
    this.#workerAt = (host + 1) % this.#crew.workers.length;
    this.#notes.push(`in ${this.#plan.isInHost ? "the host" : "a guest"}`);
    if (round === "steps") return await this.#fillWithSteps();
    await this.#isolateKiller();
    await this.#outlastLoop();
  }

  /** One job kills every process that runs it. Only that job may fail. */
  async #isolateKiller(): Promise<void> {
    const { bystanders, position, slots, attempts, afterMs, durationMs } = this.#plan.killer;
    const rule = "a job that kills its worker fails alone";
    this.#notes.push(
      `a killer with ${attempts} attempts among ${bystanders} jobs in ${slots} slots`,
    );
    const tasks = times<Task>(bystanders, () => ({ kind: "returns", afterMs: durationMs }));
    tasks.splice(position, 0, { kind: "kills", afterMs });
    await this.#crew.observer.call("add", "killer", tasks, attempts);
    await this.#worker.call("work", "killer", slots);
    // A call to a dying host waits for its successor, so the kills cannot wait for the calls.
    const killing = this.#control.until<never>(async () => {
      if (this.#count("fatal", "kills") === 0) return undefined;
      await this.#restart();
      await this.#worker.call("work", "killer", slots);
      return undefined;
    });
    void this.#control.inBackground(killing);
    let failed = 0;
    await this.#reach(rule, tasks.length, "jobs have ended", async () => {
      const counts = await this.#crew.observer.call("counts", "killer");
      failed = counts.failed;
      return counts.completed + failed;
    });
    const kills = this.#read().filter(({ kind }) => kind === "fatal").length;
    if (failed !== 1 || kills > attempts + repeatedAttemptsMax)
      this.#broken(rule, `${failed} jobs failed in ${kills} kills`);
  }

  /** The kills have nothing to do with the jobs. New jobs must soon run in every slot. */
  async #outlastLoop(): Promise<void> {
    const { slots, kills, durationMs } = this.#plan.loop;
    const { observer } = this.#crew;
    const rule = "the slots fill again after a crash loop";
    this.#notes.push(`${kills} kills with ${slots} jobs of ${durationMs} ms`);
    const tasks = times<Task>(slots, () => ({ kind: "returns", afterMs: durationMs }));
    await observer.call("add", "loop", tasks, kills + 3);
    for (let kill = 0; kill < kills; kill++) {
      const before = this.#count("started", "returns");
      await this.#worker.call("work", "loop", slots, true);
      // After two kills, a worker may hold back all jobs but one.
      const started = () => this.#count("started", "returns") - before;
      await this.#reach(rule, kill < 2 ? slots : 1, "jobs have started", started);
      await this.#restart();
    }
    await this.#worker.call("work", "loop", slots);
    const startMs = machineMs();
    await this.#control.until(async () => {
      const { completed, active } = await observer.call("counts", "loop");
      const message = `${completed} of ${slots} jobs ended in ${quietMsMax} ms, and ${active} are running`;
      if (machineMs() > startMs + quietMsMax) this.#control.stop(rule, message);
      return completed === slots || undefined;
    });
    this.#notes.push(`recovered in ${Math.round(machineMs() - startMs)} ms`);
    await observer.call(
      "add",
      "loop",
      times<Task>(slots, () => ({ kind: "hangs" })),
      1,
    );
    await this.#reach(rule, slots, "slots are in use", () => this.#count("started", "hangs"));
  }

  /** The steps of a backlog need several times the store, which other data also fills for a while. */
  async #fillWithSteps(): Promise<void> {
    const { slots, jobs, failedJobs, keepsCompleted, fullAfterJobs, fullMs, ...steps } =
      this.#plan.steps;
    const { observer } = this.#crew;
    const rule = "jobs that have begun finish";
    this.#notes.push(
      `${jobs} jobs with ${steps.count} steps of ${steps.stepBytes} bytes and sleeps of ${steps.sleepMs} ms in ${slots} slots`,
    );
    const failedIn = async (queue: string) => (await observer.call("counts", queue)).failed;
    const queues = ["other", "steps"];
    if (!keepsCompleted) await observer.call("dropCompleted", "steps");
    for (const queue of queues) {
      await observer.call(
        "add",
        queue,
        times<Task>(failedJobs, () => ({ kind: "fails" })),
        1,
      );
      await this.#worker.call("work", queue, 50);
      await this.#reach("jobs run", failedJobs, "jobs have failed", () => failedIn(queue));
    }
    await this.#restart();
    await this.#worker.call(
      "add",
      "steps",
      times<Task>(jobs, () => ({ kind: "steps", ...steps })),
      1,
    );
    const checkFailed = async (): Promise<void> => {
      for (const queue of queues) {
        const failed = await failedIn(queue);
        const message = `the queue ${queue} had ${failedJobs} failed jobs, and now has ${failed}`;
        if (failed !== failedJobs)
          this.#broken(failed < failedJobs ? "no failed job is evicted" : rule, message);
      }
    };
    const returned = () => this.#count("returned", "steps");
    if (fullAfterJobs === 0) await observer.call("fill");
    await this.#worker.call("work", "steps", slots);
    await this.#reach(rule, fullAfterJobs, "jobs have ended", returned);
    await observer.call("fill");
    await sleep(fullMs);
    await observer.call("unfill");
    await checkFailed();
    await this.#reach(rule, jobs, "jobs have ended", returned);
    await this.#reach(rule, jobs, "ends are stored", async () => {
      const { waiting, delayed, active } = await observer.call("counts", "steps");
      return jobs - waiting - delayed - active;
    });
    if (returned() > jobs)
      this.#broken("a success is final", `${jobs} jobs returned ${returned()} times`);
    await checkFailed();
  }

  /** Waits until `measure` reaches `goal`. Ends the round if it stops growing. */
  async #reach(
    rule: string,
    goal: number,
    what: string,
    measure: () => number | Promise<number>,
  ): Promise<void> {
    let best = { value: 0, atMs: machineMs() };
    await this.#control.until(async () => {
      const value = await measure();
      if (value > best.value) best = { value, atMs: machineMs() };
      if (machineMs() > best.atMs + quietMsMax)
        this.#control.stop(rule, `${value} of ${goal} ${what}, and no more in ${quietMsMax} ms`);
      return value >= goal || undefined;
    });
  }

  async #restart(): Promise<void> {
    await this.#worker.kill();
    this.#crew.replace(this.#workerAt);
  }

  /** Counts events of the worker's current process. */
  #count(kind: SetbackEvent["kind"], task: Task["kind"]): number {
    const { pid } = this.#worker;
    return this.#read().filter(
      (one) => one.kind === kind && one.pid === pid && "task" in one && one.task === task,
    ).length;
  }

  #broken(rule: string, message: string): void {
    this.#journal.write({ kind: "violation", rule, message });
  }

  #read(): readonly Stamped<SetbackEvent>[] {
    for (const entry of this.#journal.read()) this.#entries.push(entry);
    return this.#entries;
  }
}
