import type { Transaction } from "d-engine/coordination";
import type * as Jobs from "d-engine/jobs";
import { Prng } from "../../../../harness/index.ts";
import { type FeatureEvent, keyOf } from "./feature-events.ts";
import {
  type ChildrenOperation,
  childrenOf,
  type Operation,
  type QueueName,
  resultOf,
  type Script,
  signalsOf,
} from "./script.ts";

/** What a handler needs from the process, thread or simulation in which it runs. */
export interface Site {
  /** The build under test. */
  readonly jobs: Pick<typeof Jobs, "queue" | "RetryLater" | "PermanentFailure">;
  /** Identifies the worker for a fault. */
  readonly worker: number;
  write(event: FeatureEvent): void;
  sleep(delayMs: number): Promise<void>;
  /** Whether the planned failures have stopped. */
  isRepaired(): boolean;
  /** Ends the thread or process of an isolated handler. Inline handlers have none. */
  readonly crash?: () => never;
}

export interface Progress {
  readonly token: number;
  readonly serial: number;
  readonly isLast: boolean;
}

/** The message of every error that a script throws starts with this. */
export const PLANNED = "planned failure";
export const EFFECTS = "effects/";

/** A cue that no kill has struck gives up after this long. */
const cueMs = 3_000;
const pollMs = 50;
/** Each site numbers its reports, because a replay can call the handler again with the same token. */
const reports = new WeakMap<Site, number>();

/** Appends to a key, so that a repeated or misplaced commit shows in the store's history. */
export async function writeEffect(tx: Transaction, key: string, label: string): Promise<void> {
  tx.put(EFFECTS + key, `${(await tx.getString(EFFECTS + key)) ?? ""}${label} `);
}

/** Returns a step's value without its padding. */
export function labelOf(value: string): string {
  return value.split(" ", 1)[0]!;
}

/** One run of a job that has no steps, or the part of any run that needs none. */
export class PlainRun<Job extends Jobs.BatchJob<Script> = Jobs.BatchJob<Script>> {
  protected readonly job: Job;
  protected readonly site: Site;
  protected readonly ofRun: { readonly id: string; readonly token: number };

  constructor(job: Job, queue: QueueName, site: Site) {
    const { id, token, attempt, data } = job;
    this.job = job;
    this.site = site;
    this.ofRun = { id, token };
    const isIsolated = site.crash !== undefined;
    site.write({ kind: "started", id, token, queue, name: data.name, attempt, isIsolated });
  }

  async run(): Promise<string> {
    await this.failAsPlanned();
    return this.complete();
  }

  protected complete(): string {
    const { id, data } = this.job;
    this.report(true);
    if (data.writes) this.job.onComplete((tx) => writeEffect(tx, keyOf(id, "completed"), "x"));
    return resultOf(data.name);
  }

  protected report(isLast: boolean): void {
    const { data, token } = this.job;
    const progress: Progress = { token, serial: (reports.get(this.site) ?? 0) + 1, isLast };
    reports.set(this.site, progress.serial);
    if (data.reportsProgress) this.job.progress(progress);
  }

  protected async failAsPlanned(): Promise<void> {
    const { site, job } = this;
    const { failures, failure, timeoutMs } = job.data;
    if (job.attempt > failures || site.isRepaired()) return;
    if (failure === "permanent") throw new site.jobs.PermanentFailure(PLANNED);
    if (failure === "crash") site.crash?.();
    if (failure === "cue") site.write({ kind: "cued", ...this.ofRun, worker: site.worker });
    const hangMs = failure === "cue" ? cueMs : 2 * (timeoutMs ?? 0);
    for (let ms = 0; ms < hangMs && !job.signal.aborted; ms += pollMs) await site.sleep(pollMs);
    throw this.plannedError();
  }

  protected plannedError(): Error {
    const { data, token } = this.job;
    this.site.write({ kind: "threw", ...this.ofRun, backoffMs: data.backoffMs });
    return new Error(`${PLANNED} at ${token}`);
  }
}

/** One run of a job's script. */
export class ScriptRun extends PlainRun<Jobs.Job<Script>> {
  override async run(): Promise<string> {
    const { data, token } = this.job;
    const random = new Prng(token);
    const order = <T>(list: readonly T[]) => (data.reorders ? random.shuffle(list) : list);
    for (const [at, stage] of order(data.stages).entries()) {
      if (at === data.failsAfter) await this.failAsPlanned();
      await Promise.all(order(stage).map((operation) => this.#perform(operation)));
    }
    if (data.failsAfter === data.stages.length) await this.failAsPlanned();
    return this.complete();
  }

  async #perform(operation: Operation): Promise<void> {
    const ofOperation = { ...this.ofRun, key: keyOf(this.job.id, operation.name) };
    this.site.write({ kind: "reached", ...ofOperation, dueInMs: dueInMs(operation) });
    const value = ((await this.#valueOf(operation)) ?? null) as string | null;
    const kind = operation.kind === "retryLater" ? "step" : operation.kind;
    this.site.write({ kind: "got", ...ofOperation, operation: kind, value });
  }

  async #valueOf(operation: Operation): Promise<unknown> {
    const { job } = this;
    const { name } = operation;
    switch (operation.kind) {
      case "step":
        return await this.#step(operation);
      case "sleep":
        return await job.sleep(name, operation.forMs);
      case "wait": {
        const { timeoutMs } = operation;
        return await job.waitFor<string>(name, timeoutMs === undefined ? {} : { timeoutMs });
      }
      case "race": {
        const { sleepMs } = operation;
        const sleeps = sleepMs === undefined ? [] : [job.sleep(`${name}-rival`, sleepMs)];
        const waits = signalsOf(operation).map((signal) => job.waitFor<string>(signal));
        return await Promise.race([...waits, ...sleeps]);
      }
      case "retryLater":
        return await this.#retryLater(operation);
      case "children":
        return await this.#children(operation);
    }
  }

  /** Journals the call of a step's function, and returns a label that no other call has. */
  #ran(name: string): string {
    const { id, token, data, signal } = this.job;
    const key = keyOf(id, name);
    this.site.write({ kind: "ran", id, token, key });
    if (signal.aborted) {
      const message = `${key} started after the signal of its attempt had aborted`;
      this.site.write({ kind: "violation", rule: "step", message });
    }
    return `${key}@${token}@${data.name}`;
  }

  async #step(step: Operation & { kind: "step" }): Promise<string> {
    const { job, site } = this;
    const work = async () => {
      const label = this.#ran(step.name);
      for (let leftMs = step.durationMs; leftMs > 0; leftMs -= pollMs) {
        this.report(false);
        await site.sleep(Math.min(leftMs, pollMs));
      }
      if (step.throwsOnce && job.attempt === 1 && !site.isRepaired()) throw this.plannedError();
      return `${label} ${step.writes ? "writes" : "only"} ${"-".repeat(step.bytes)}`;
    };
    const onComplete = (tx: Transaction, value: string) =>
      writeEffect(tx, keyOf(job.id, step.name), labelOf(value));
    return labelOf(await job.step(step.name, work, step.writes ? { onComplete } : {}));
  }

  /** Postpones the job in the run that stores the step, and so only once. */
  async #retryLater({ name, delayMs, pauseQueue }: Operation & { kind: "retryLater" }) {
    let isFirst = false;
    const label = await this.job.step(name, () => {
      isFirst = true;
      return this.#ran(name);
    });
    if (!isFirst) return label;
    this.site.write({ kind: "postponed", ...this.ofRun, delayMs, pauseQueue });
    throw new this.site.jobs.RetryLater(delayMs, { pauseQueue });
  }

  async #children(operation: Operation & ChildrenOperation): Promise<string | undefined> {
    const { job } = this;
    const { name, queue, mode } = operation;
    const children = childrenOf(job.id, operation);
    const fulfilled = (value: unknown) => ({ status: "fulfilled", value }) as const;
    let outcomes: PromiseSettledResult<unknown>[];
    if (mode === "abandoned") {
      await Promise.race([job.children(name, queue, children), job.sleep(`${name}-rival`, 200)]);
      return undefined;
    }
    if (mode === "one") {
      const { data, ...options } = children[0]!;
      outcomes = [fulfilled(await job.child(name, queue, data, options))];
    } else if (mode === "settled") {
      outcomes = await job.children(name, queue, children, { allSettled: true });
    } else outcomes = (await job.children(name, queue, children)).map(fulfilled);
    const marks = children.map(({ data }, at) => {
      const outcome = outcomes[at];
      if (outcome?.status === "rejected") return "-";
      return outcome?.value === resultOf(data.name) ? "+" : "?";
    });
    return marks.join("").padEnd(outcomes.length, "?");
  }
}

function dueInMs(operation: Operation): number | undefined {
  if (operation.kind === "sleep") return operation.forMs;
  if (operation.kind === "race") return operation.sleepMs ?? Number.MAX_SAFE_INTEGER;
  return operation.kind === "wait" ? (operation.timeoutMs ?? Number.MAX_SAFE_INTEGER) : undefined;
}
