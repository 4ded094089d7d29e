import type { EngineClient } from "d-engine";
import type { Transaction, transact } from "d-engine/coordination";
import type { BatchJob, JobInfo, Queue, QueueSettings, Worker, WorkOptions } from "d-engine/jobs";
import { keyOf, type Rule } from "./feature-events.ts";
import type { WorkerPlan } from "./feature-plan.ts";
import { optionsOf, QUEUES, type QueueName, type Script } from "./script.ts";
import {
  PLANNED,
  PlainRun,
  type Progress,
  ScriptRun,
  type Site,
  writeEffect,
} from "./script-run.ts";
import { JOBS_ROOT, readChanges, type StoreChange } from "./store-history.ts";

export interface ActorSetup {
  readonly client: EngineClient;
  readonly site: Site;
  readonly transact: typeof transact;
  /** Returns the handler file for a queue. Without it, all handlers run inline. */
  readonly handlerFile?: (queue: QueueName) => URL;
}

export interface Signal {
  readonly name: string;
  readonly value: string;
}

/** Each thread or process of an isolated worker takes long to start. */
const isolatedConcurrencyMax = 2;
export const permanentKey = /^\w+\/(live\/(config|wake|delay|cancel|orphans)|history\/[0-8])$/;
const codesOfBugs = ["INVALID_REQUEST", "INVALID_RESPONSE", "VERSION_MISMATCH"];
const namesOfBugs = ["TypeError", "RangeError", "InvariantViolation", "PermanentFailure"];

/** All that one process does with the queues. Arguments and results are JSON. */
export class Actor {
  readonly #setup: ActorSetup;
  readonly #queues: Record<QueueName, Queue<Script>>;
  #workers: Worker[] = [];

  constructor(setup: ActorSetup) {
    const { client, site } = setup;
    const queues = QUEUES.map((name) => [name, site.jobs.queue<Script>(client, name)]);
    this.#setup = setup;
    this.#queues = Object.fromEntries(queues);
  }

  async configure(settings: QueueSettings): Promise<void> {
    await this.#onAll((queue) => queue.configure(settings));
  }

  work(plan: WorkerPlan): void {
    const { site, handlerFile } = this.#setup;
    const { concurrency, ttlMs, isolated, batchSize: size } = plan;
    const options: WorkOptions<Script> = {
      ...(ttlMs !== undefined && { ttlMs }),
      backoff: (_, { data }) => (data.computesBackoff ? data.backoffMs : undefined),
      onFailed: (tx, { id }) => writeEffect(tx, keyOf(id, "failed"), "x"),
      onError: (error, { id }) => this.#onError(error, id),
    };
    this.#workers = QUEUES.map((name) => {
      const queue = this.#queues[name];
      if (name === "batch")
        return queue.workInBatches((jobs) => this.#runBatch(jobs, size), { ...options, size });
      if (name !== isolated?.queue || handlerFile === undefined)
        return queue.work((job) => new ScriptRun(job, name, site).run(), {
          ...options,
          concurrency,
        });
      return queue.work(handlerFile(name), {
        ...options,
        isolation: isolated.isolation,
        concurrency: Math.min(concurrency, isolatedConcurrencyMax),
      });
    });
  }

  async closeWorkers(timeoutMs: number): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.close({ timeoutMs })));
  }

  /** Adds a job whose id is its name. Repeating the call is safe, even once the job is removed. */
  addOnce(script: Script, priority: number): Promise<void> {
    const marker = `added/${script.name}`;
    return this.#transact(async (tx) => {
      if ((await tx.get(marker)) !== undefined) return;
      tx.put(marker, "");
      await this.#queues.main.add(script, { ...optionsOf(script), id: script.name, priority, tx });
    });
  }

  addBatch(scripts: readonly Script[]) {
    return this.#queues.batch.addMany(scripts.map((data) => ({ data, ...optionsOf(data) })));
  }

  addDeduped(script: Script, debounceMs: number | null) {
    const options = { dedupe: script.dedupe!, ...(debounceMs !== null && { debounceMs }) };
    return this.#queues.sync.add(script, { ...optionsOf(script), ...options });
  }

  send(id: string, { name, value }: Signal, inTransaction: boolean): Promise<boolean> {
    const { main } = this.#queues;
    if (!inTransaction) return main.send(id, name, value);
    return this.#transact(async (tx) => {
      const isSent = await main.send(id, name, value, { tx });
      if (isSent) await writeEffect(tx, value, value);
      return isSent;
    });
  }

  /** With `orRemove`, a job that has finished is removed, so that no repair revives it. */
  async cancel(name: QueueName, id: string, how: { inTransaction: boolean; orRemove: boolean }) {
    const queue = this.#queues[name];
    const isCanceled = await (how.inTransaction
      ? this.#transact((tx) => queue.cancel(id, { tx }))
      : queue.cancel(id));
    if (!isCanceled && how.orRemove) await queue.remove(id);
  }

  /** Returns the names of the waits that delay a job of `main`, or `null` if it is gone. */
  async waitsOf(id: string): Promise<string[] | null> {
    const job = await this.#queues.main.get(id);
    return job === undefined ? null : (job.waitingFor ?? []).map(({ name }) => name);
  }

  retryAll(queue: QueueName): Promise<number> {
    return this.#queues[queue].retryAll();
  }

  /** Ends the delay of one job, or with `null` of all. */
  async runNow(name: QueueName, id: string | null): Promise<void> {
    const queue = this.#queues[name];
    await (id === null ? queue.runAllNow() : queue.runNow(id));
  }

  /** Follows a job of `main` until it has finished or is gone. */
  async follow(id: string, isKept: boolean): Promise<void> {
    let last: Progress | undefined;
    let reports = 0;
    try {
      for await (const job of this.#queues.main.follow(id)) {
        const progress = job.progress as Progress | undefined;
        const order = last && (progress ? compare(progress, last) : -1);
        const lacksLast = job.state === "completed" && isKept && !progress?.isLast;
        if ((order ?? 0) < 0 || lacksLast) {
          const change = `${JSON.stringify(last)} to ${JSON.stringify(progress)}`;
          this.#violation("progress", `${id} is ${job.state}, and went from ${change}`);
        }
        if (progress !== undefined && order !== 0) reports += 1;
        last = progress;
      }
    } catch (error) {
      if (Object(error).code !== "KEY_NOT_FOUND") throw error;
    }
    this.#setup.site.write({ kind: "followed", id, reports });
  }

  async counts(): Promise<{ unfinished: number; failed: number }> {
    const total = { unfinished: 0, failed: 0 };
    for (const { waiting, delayed, active, failed } of await this.#onAll((one) => one.counts())) {
      total.unfinished += waiting + delayed + active;
      total.failed += failed;
    }
    return total;
  }

  changes(): Promise<StoreChange[]> {
    return readChanges(this.#setup.client);
  }

  async removeFinished(): Promise<void> {
    const states: JobInfo["state"][] = ["completed", "failed"];
    for (const state of states) await this.#onAll((queue) => queue.removeAll(state));
  }

  /** Returns the keys that empty queues without workers must not have. */
  async leftoverKeys(): Promise<string[]> {
    const { entries } = await this.#setup.client.range({ prefix: JOBS_ROOT }, { keysOnly: true });
    const keys = entries.map(({ key }) => Buffer.from(key).toString().slice(JOBS_ROOT.length));
    return keys.filter((key) => !permanentKey.test(key));
  }

  async #runBatch(jobs: BatchJob<Script>[], size: number): Promise<(string | Error)[]> {
    const { site } = this.#setup;
    if (jobs.length > size) this.#violation("batch", `a batch of ${size} has ${jobs.length} jobs`);
    const runs = jobs.map((job) => new PlainRun(job, "batch", site));
    await site.sleep(jobs[0]!.token % 30);
    return await Promise.all(runs.map((run) => run.run().catch((error: Error) => error)));
  }

  #onError(error: unknown, id: string): void {
    const { name, code = "", message = String(error) } = Object(error);
    if (message.includes(PLANNED)) return;
    if (codesOfBugs.includes(code) || namesOfBugs.includes(name))
      this.#violation("errors", `${id} failed with ${name} ${code}: ${message}`);
    else this.#setup.site.write({ kind: "reported", code, message: `${id}: ${message}` });
  }

  #violation(rule: Rule, message: string): void {
    this.#setup.site.write({ kind: "violation", rule, message });
  }

  #transact<T>(work: (tx: Transaction) => Promise<T>): Promise<T> {
    return this.#setup.transact(this.#setup.client, work);
  }

  #onAll<T>(call: (queue: Queue<Script>) => Promise<T>): Promise<T[]> {
    return Promise.all(Object.values(this.#queues).map(call));
  }
}

function compare(a: Progress, b: Progress): number {
  return a.token - b.token || a.serial - b.serial;
}
