import type { Worker } from "d-engine/jobs";
import type { Prng } from "../../../../src/simulator/prng.ts";
import { checkDeadlines } from "./check-deadlines.ts";
import { checkEnds } from "./check-ends.ts";
import { checkLeftovers } from "./check-leftovers.ts";
import { checkLimits } from "./check-limits.ts";
import { checkSchedules } from "./check-schedules.ts";
import { checkSequence } from "./check-sequence.ts";
import { checkStalls } from "./check-stalls.ts";
import { Evidence, type Judge } from "./evidence.ts";
import { Handler, noteFailure, PLANNED_FAILURE } from "./handler.ts";
import { Journal, type WorkerLife } from "./journal.ts";
import { Operator } from "./operator.ts";
import { Recorder } from "./recorder.ts";
import { QUEUE_PREFIX, type Site } from "./site.ts";
import type { TenantAction, TenantPlan } from "./tenant-plan.ts";
import { isFinished, replay } from "./timeline.ts";

/** The queue is left alone for this long before the end, so that a stall shows before anything can cure it. */
export const QUIET_MS = 9_000;
/** Without rates, the jobs that are left then end within this time. */
const drainMsMax = 180_000;
/** The errors that scripts, timeouts, deadlines, full queues and lost workers cause. */
const expectedErrors = new RegExp(
  `${PLANNED_FAILURE}|did not finish|jobsMax|lost the job|lost its lease|did not confirm|was canceled`,
);

/**
 * An application whose tenants share a queue, with group limits, stored schedules and deadlines. Simulated
 * processes join it, and carry out its plan. At the end, a model judges what they and the store have done.
 */
export class Tenants {
  readonly journal = new Journal();
  readonly #plan: TenantPlan;
  readonly #random: Prng;
  readonly #judge: Judge;
  readonly #recorder = new Recorder();
  readonly #operators: Operator[] = [];
  readonly #workers = new Map<Operator, { worker: Worker; life: WorkerLife }>();
  #isConfigured = false;

  constructor(plan: TenantPlan, random: Prng, judge: Judge) {
    this.#plan = plan;
    this.#random = random;
    this.#judge = judge;
  }

  /** Runs the program in a process that has just started. */
  async join(site: Site): Promise<void> {
    const operator = this.#enter(site);
    if (site.random.chance(this.#plan.workerShare)) this.#work(operator);
    if (this.#isConfigured) return;
    const { outcome } = await operator.configure(this.#plan.settings);
    this.#isConfigured ||= outcome === "done";
  }

  /** Lets a running process carry out an action. */
  act(action: TenantAction): void {
    const able = this.#operators.filter(({ site }) => site.isRunning);
    if (able.length === 0) return;
    for (const operator of action.kind === "closeAllWorkers" ? able : [this.#random.pick(able)]) {
      operator.site.start(async () => {
        if (operator.site.isRunning) await this.#perform(operator, action);
      });
    }
  }

  /** Lets a new process empty the queue, and then judges the run. Faults must be over. */
  async finish(site: Site): Promise<void> {
    const operator = this.#enter(site);
    const { jobs } = operator;
    const isDone = await this.#liftObstacles(operator);
    if (!isDone) return this.#judge.report("stall", "the queue cannot be configured at the end");
    if (this.journal.workersAt(site.now()).length === 0) this.#work(operator);
    const endAt = site.now() + drainMsMax;
    let open = 1;
    while (open > 0 && site.now() < endAt) {
      await site.sleep(1_000);
      const { waiting, delayed, active } = await jobs.counts();
      open = waiting + delayed + active;
    }
    const leftovers = open === 0 ? await this.#findLeftovers(operator) : new Map<string, string>();
    await this.#recorder.reach(site, (await site.client.put("end", "")).revision);
    const moments = replay(this.#recorder.commits);
    const evidence = new Evidence(this.journal, moments, this.#judge);
    for (const check of [checkLimits, checkSequence, checkStalls, checkSchedules, checkDeadlines])
      check(evidence);
    checkEnds(evidence, this.#plan.hasOnFailed);
    checkLeftovers(evidence, leftovers);
    if (open > 0) this.#judge.report("stall", `${open} jobs never finish`);
  }

  #enter(site: Site): Operator {
    const operator = new Operator(site, this.journal);
    this.#operators.push(operator);
    this.journal.sites.push({ site, joinedAt: site.now() });
    site.start(() => this.#recorder.watch(site));
    return operator;
  }

  #work(operator: Operator): void {
    const { site, jobs } = operator;
    const slots = site.random.pick([1, 2, 4, 8, 16]);
    const worker = jobs.work(new Handler(site, jobs, this.journal).handle, {
      concurrency: slots,
      replace: false,
      ...(this.#plan.hasOnFailed && { onFailed: noteFailure }),
      onError: (error, { data }) => {
        if (!expectedErrors.test(String(error)))
          this.#judge.report("ends", `an attempt at ${data.name} fails with ${error}`);
      },
    });
    const ends = { closingAt: Infinity, closedAt: Infinity, givesUpAt: Infinity };
    const life = { site, slots, openedAt: site.now(), ...ends };
    this.journal.workers.push(life);
    this.#workers.set(operator, { worker, life });
    site.note(`works with ${slots} slots`);
    site.start(async () => {
      const error = await worker.closed;
      life.closedAt = site.now();
      if (site.isRunning && life.closingAt === Infinity)
        this.#judge.report("stall", `the worker of ${site.name} has stopped: ${error}`);
    });
  }

  async #perform(operator: Operator, action: TenantAction): Promise<unknown> {
    const { site, jobs } = operator;
    const later = async (forMs: number, undo: () => unknown) => {
      await site.sleep(forMs);
      if (site.isRunning) await undo();
    };
    switch (action.kind) {
      case "add":
      case "addMany":
      case "addInTransaction":
        return await operator.add(action.kind, action.jobs);
      case "cancel":
      case "retry": {
        const id = this.#pickJob(action.kind);
        return id && (await operator[action.kind](id));
      }
      case "configure":
        return await operator.configure(action.settings);
      case "changeSchedules":
        return await operator.changeSchedules(action.changes, action.isInTransaction);
      case "pause":
        await operator.attempt("pause", jobs.pause());
        return await later(action.forMs, () => operator.attempt("resume", jobs.resume()));
      case "fillQueue":
        await operator.configure({ jobsMax: site.random.between(1, 5) });
        return await later(action.forMs, () => operator.configure({ jobsMax: 100_000 }));
      case "fillStore": {
        if (this.journal.fillings.at(-1)?.to === Infinity) return;
        this.journal.fillings.push({ from: site.now(), to: Infinity });
        await operator.fillStore(this.#recorder);
        this.#judge.count("full stores");
        return await later(action.forMs, () => this.#freeStore(operator));
      }
      case "closeWorker":
      case "closeAllWorkers": {
        const { worker, life } = this.#workers.get(operator) ?? {};
        if (!this.#workers.delete(operator)) return;
        const timeoutMs = site.random.pick([0, 50, 30_000]);
        life!.closingAt = site.now();
        life!.givesUpAt = site.now() + timeoutMs;
        site.note("closes its worker");
        await worker!.close({ timeoutMs });
        return await later(action.forMs, () => this.#work(operator));
      }
    }
  }

  #pickJob(purpose: "cancel" | "retry"): string | undefined {
    const jobs = [...(replay(this.#recorder.commits).at(-1)?.after.jobs.values() ?? [])];
    const fitting = jobs.filter((job) =>
      purpose === "cancel" ? !isFinished(job) : job.record.state === "failed",
    );
    return fitting.length === 0 ? undefined : this.#random.pick(fitting).id;
  }

  async #freeStore(operator: Operator): Promise<boolean> {
    operator.site.note("frees the store");
    const isFree = await operator.freeStore(this.#recorder);
    const filling = this.journal.fillings.at(-1);
    if (isFree && filling?.to === Infinity) filling.to = operator.site.now();
    return isFree;
  }

  /** Undoes what the processes have left behind by ending too soon, and lifts the rates to save time. */
  async #liftObstacles(operator: Operator): Promise<boolean> {
    const { schedules } = await operator.jobs.schedules();
    const removals = schedules.map(({ id }) => ({ kind: "removeSchedule", id }) as const);
    const isFree = await this.#freeStore(operator);
    const ends = [
      await operator.changeSchedules(removals, false),
      await operator.configure({ jobsMax: 100_000, rate: null, group: { rate: null } }),
      await operator.attempt("resume", operator.jobs.resume()),
    ];
    return isFree && ends.every(({ outcome }) => outcome === "done");
  }

  /** Resolves to the keys that stay in the empty queue, with their values. */
  async #findLeftovers(operator: Operator): Promise<Map<string, string>> {
    const { site } = operator;
    const text = (bytes: Uint8Array) => Buffer.from(bytes).toString();
    await operator.configure({ keep: { completed: { count: 0 }, failed: { count: 0 } } });
    // An entry for a deadline or a group's next turn may stay until its time.
    for (let waits = 15; ; waits--) {
      await site.sleep(1_500);
      const { entries } = await site.client.range({ prefix: QUEUE_PREFIX });
      const left = entries
        .filter(({ lease }) => lease === 0)
        .map(({ key, value }) => [text(key).slice(QUEUE_PREFIX.length), text(value)] as const)
        .filter(([key]) => !/^(live|history)\//.test(key));
      if (left.length === 0 || waits === 0) return new Map(left);
    }
  }
}
