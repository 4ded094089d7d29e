import type { Transaction } from "d-engine/coordination";
import type { Job, JobAttempt, JobOptions, Queue } from "d-engine/jobs";
import type { Journal, Run, Stretch } from "./journal.ts";
import type { Site } from "./site.ts";
import type { Hook, PlannedJob, Script } from "./tenant-plan.ts";

/** What a hook writes under `receipt/ID`. */
export interface Receipt {
  readonly token: number;
  /** The values of the accounts that it has read. A missing one is empty. */
  readonly read: Readonly<Record<string, string>>;
  readonly wrote: readonly string[];
}

export const PLANNED_FAILURE = "the script fails this attempt";

/** Returns the options with which a site adds a job. */
export function optionsOf(site: Site, { options, deadlineInMs }: PlannedJob): JobOptions {
  if (deadlineInMs === undefined) return options;
  return { ...options, deadline: new Date(site.now() + deadlineInMs) };
}

/** A worker's `onFailed`. It writes the name of the error under `failure/ID`. */
export function noteFailure(tx: Transaction, { id }: JobAttempt<Script>, error: unknown): void {
  tx.put(`failure/${id}`, String(Object(error).name));
}

/** Runs the scripts of jobs in one process, and records what they do. */
export class Handler {
  readonly #site: Site;
  readonly #jobs: Queue<Script, string>;
  readonly #journal: Journal;

  constructor(site: Site, jobs: Queue<Script, string>, journal: Journal) {
    this.#site = site;
    this.#jobs = jobs;
    this.#journal = journal;
  }

  readonly handle = async (job: Job<Script>): Promise<string> => {
    const site = this.#site;
    const { kill } = job.data;
    const isFirst = !this.#journal.runs.some(({ id }) => id === job.id);
    const run = this.#begin(job);
    if (isFirst && kill?.after === "start") site.kill(kill.delayMs);
    let hasReturned = false;
    try {
      const result = await this.#follow(job, run);
      hasReturned = true;
      return result;
    } finally {
      run.end = { at: site.now(), hasReturned };
      site.note(`${hasReturned ? "returns from" : "throws in"} ${run.name}, token ${run.token}`);
      if (isFirst && kill?.after === "end") site.kill(kill.delayMs);
    }
  };

  #begin({ id, data: { name }, group, token, schedule, deadline, signal }: Job<Script>): Run {
    const site = this.#site;
    const run: Run = {
      ...{ site, id, name, group, token, deadline: deadline?.getTime() },
      schedule: schedule && { id: schedule.id, at: schedule.at.getTime() },
      step: this.#journal.nextStep(),
      startedAt: site.now(),
    };
    this.#journal.runs.push(run);
    site.note(`starts ${name} (${id}) of group ${group}, token ${token}`);
    const onAbort = (): void => {
      run.abort = { at: site.now(), name: signal.reason?.name, code: signal.reason?.code };
      site.note(`aborts ${name}: ${signal.reason?.message}`);
    };
    if (signal.aborted) onAbort();
    else signal.addEventListener("abort", onAbort);
    return run;
  }

  async #follow(job: Job<Script>, run: Run): Promise<string> {
    const { name, workMs, failures, hasUndo, wait, children, resultBytes, hook } = job.data;
    if (hasUndo) {
      const undo = () => this.#work(job, run, "undo", 10);
      await job.step("reserve", () => this.#work(job, run, "step", workMs / 4), { undo });
    }
    if (wait?.kind === "sleep") await job.sleep("rest", wait.forMs);
    if (wait?.kind === "signal") await job.waitFor("nothing", { timeoutMs: wait.forMs });
    if (children.length > 0) {
      const given = children.map((one) => ({ data: one.script, ...optionsOf(this.#site, one) }));
      const ends = await job.children("children", this.#jobs, given, { allSettled: true });
      run.children = ends.map((end) =>
        end.status === "fulfilled" ? end.value.trim() : String(end.reason.message),
      );
    }
    // The replay for an undoing would repeat work outside a step, beside the undo.
    const work = () => this.#work(job, run, "handler", workMs);
    await (hasUndo ? job.step("work", work) : work());
    if (job.attempt <= failures) throw new Error(PLANNED_FAILURE);
    if (hook !== undefined) job.onComplete((tx) => this.#complete(tx, job, hook));
    return name.padEnd(resultBytes);
  }

  /** Takes `forMs`, or throws soon after an abort. */
  async #work(job: Job<Script>, run: Run, kind: Stretch["kind"], forMs: number): Promise<void> {
    const [site, journal] = [this.#site, this.#journal];
    const { signal, data } = job;
    const [fromStep, fromAt] = [journal.nextStep(), site.now()];
    const stretch: Stretch = { run, kind, fromStep, fromAt, toStep: Number.POSITIVE_INFINITY };
    journal.stretches.push(stretch);
    const done = Promise.withResolvers<void>();
    const cleanUp = () => void site.sleep(site.random.logUniform(0.1, 200)).then(done.resolve);
    if (!data.ignoresAbort && signal.aborted) cleanUp();
    else if (!data.ignoresAbort) signal.addEventListener("abort", cleanUp);
    if (forMs > 0) await Promise.race([site.sleep(forMs), done.promise]);
    signal.removeEventListener("abort", cleanUp);
    stretch.toStep = journal.nextStep();
    if (!data.ignoresAbort) signal.throwIfAborted();
  }

  async #complete(tx: Transaction, { id, token }: Job<Script>, hook: Hook): Promise<void> {
    const read: Record<string, string> = {};
    if (hook.scans) {
      const { entries } = await tx.scanPrefix("account/");
      for (const { key, value } of entries)
        read[Buffer.from(key).toString()] = Buffer.from(value).toString();
    }
    for (const key of hook.reads) read[key] ??= (await tx.getString(key)) ?? "";
    for (const key of hook.writes) tx.put(key, id);
    tx.put(`receipt/${id}`, JSON.stringify({ token, read, wrote: hook.writes } satisfies Receipt));
    if (hook.adds !== undefined)
      await this.#jobs.add(hook.adds.script, { ...optionsOf(this.#site, hook.adds), tx });
  }
}
