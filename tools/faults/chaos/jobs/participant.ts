import { setTimeout as sleep } from "node:timers/promises";
import type { SharedEngine } from "d-engine";
import type { ApiWorker, Attempt, JobApi, StoredJob } from "./job-api.ts";
import type { Finished, Journal } from "./journal.ts";
import { jobsOf, type Plan, type PlannedJob, VALUE_BYTES_MAX } from "./plan.ts";
import { dataOf, errorOf, glimpse, resultOf } from "./texts.ts";

/** Limits on the jobs that are added at once. */
const batchMax = { jobs: 50, bytes: 256 * 1_024 };
/** How many characters of an error must survive, in a store with room and in a full one. */
const errorCharsMin = { roomy: 500, full: 40 };

export class HandlerError extends Error {}

/** The work of one child process. The run calls its methods through `ParticipantProcess`. */
export class Participant {
  readonly #engine: SharedEngine;
  readonly #api: JobApi;
  readonly #journal: Journal;
  readonly #jobs: ReadonlyMap<string, PlannedJob>;
  readonly #releasedCues = new Set<string>();
  #worker: ApiWorker | undefined;

  constructor(engine: SharedEngine, api: JobApi, plan: Plan, journal: Journal) {
    this.#engine = engine;
    this.#api = api;
    this.#journal = journal;
    this.#jobs = jobsOf(plan);
  }

  configure(): Promise<void> {
    return this.#api.configure();
  }

  /** Adds jobs, and journals what becomes of each call. */
  async add(names: readonly string[], isBulk: boolean): Promise<void> {
    const api = this.#api;
    for (const batch of batchesOf(names.map((name) => this.#jobs.get(name)!))) {
      this.#journal.write({ kind: "adding", jobs: batch.map(({ name }) => name) });
      if (isBulk) await this.#record(batch, api.addMany(batch), api.isBulkAtomic);
      else await Promise.all(batch.map((job) => this.#record([job], api.add(job), true)));
    }
  }

  work(slots: number): void {
    this.#journal.write({ kind: "working", slots });
    this.#worker = this.#api.work(slots, (attempt) => this.#handle(attempt));
  }

  releaseCues(names: readonly string[]): void {
    for (const name of names) this.#releasedCues.add(name);
  }

  /** Journals those of the jobs that are finished or gone, and returns the states of all. */
  inspect(jobs: readonly { readonly name: string; readonly id: string }[]): Promise<string[]> {
    return Promise.all(
      jobs.map(async ({ name, id }) => {
        const job = await this.#api.get(id);
        const stored = finishedOf(this.#jobs.get(name)!, job);
        if (stored !== undefined) this.#journal.write({ kind: "seen", job: name, stored });
        return job?.state ?? "gone";
      }),
    );
  }

  /** Journals it if the store is full. */
  async probe(): Promise<void> {
    const client = this.#engine.client();
    try {
      await client.put("probe", "x");
      await client.delete("probe");
    } catch (error) {
      if (Object(error).code !== "DISK_FULL") throw error;
      this.#journal.write({ kind: "full" });
    }
  }

  countUnfinished(): Promise<number> {
    return this.#api.countUnfinished();
  }

  removeFinished(): Promise<void> {
    return this.#api.removeFinished();
  }

  async closeWorker(): Promise<void> {
    await this.#worker?.close();
  }

  /** Returns the keys that an empty queue without workers must not have. */
  async leftoverKeys(): Promise<string[]> {
    const { prefix, permanent } = this.#api.keys;
    const keys: string[] = [];
    for await (const { entries } of this.#engine.client().pages({ prefix }, { keysOnly: true })) {
      for (const { key } of entries) keys.push(Buffer.from(key).toString().slice(prefix.length));
    }
    return keys.filter((key) => !permanent.test(key));
  }

  async #record(
    jobs: readonly PlannedJob[],
    adding: Promise<string | string[]>,
    isAtomic: boolean,
  ): Promise<void> {
    try {
      for (const [at, id] of [await adding].flat().entries()) {
        this.#journal.write({ kind: "added", job: jobs[at]!.name, id });
      }
    } catch (error) {
      const { code = "", message = String(error), outcome } = Object(error);
      const isRefused = outcome === "rejected" && (isAtomic || jobs.length === 1);
      for (const { name } of jobs) {
        this.#journal.write({ kind: "notAdded", job: name, code, message, isRefused });
      }
    }
  }

  async #handle({ id, name, data, attempt, claim }: Attempt): Promise<unknown> {
    const journal = this.#journal;
    const jobs = this.#jobs;
    const job = jobs.get(name ?? id) ?? jobs.get(String(data).split(":", 1)[0]!);
    if (job === undefined || data !== dataOf(job)) {
      const added = job === undefined ? "" : ` instead of its ${job.dataBytes} bytes`;
      const message = `${job?.name ?? id} ran with ${glimpse(data)}${added}`;
      journal.write({ kind: "violation", rule: "a handler gets the data that was added", message });
      if (job === undefined) return undefined;
    }
    journal.write({ kind: "started", job: job.name, id, attempt, claim });
    const { durationMs, endsInStep } = job;
    if (durationMs > 0) await sleep(durationMs - (endsInStep ? Date.now() % durationMs : 0));
    while (job.isCue && !this.#releasedCues.has(job.name)) await sleep(20);
    const fails = attempt <= job.failures;
    journal.write({ kind: fails ? "threw" : "returned", job: job.name, claim });
    if (fails) throw new HandlerError(errorOf(job));
    return resultOf(job, claim);
  }
}

/** A job beyond the limit is alone in its batch, so that it is the only one to be refused. */
function batchesOf(jobs: readonly PlannedJob[]): PlannedJob[][] {
  const batches: PlannedJob[][] = [];
  let bytes = VALUE_BYTES_MAX;
  for (const job of jobs) {
    if (bytes + job.dataBytes > batchMax.bytes || batches.at(-1)?.length === batchMax.jobs) {
      batches.push([]);
      bytes = 0;
    }
    batches.at(-1)!.push(job);
    bytes += job.dataBytes;
  }
  return batches;
}

function finishedOf(planned: PlannedJob, job: StoredJob | undefined): Finished | undefined {
  if (job === undefined) return { state: "gone" };
  const { state, claims, error = "" } = job;
  if (state !== "completed" && state !== "failed") return undefined;
  const result = job.result === resultOf(planned, claims) ? "returned" : "other";
  const thrown = errorOf(planned);
  const keeps = (chars: number) => error.slice(0, chars) === thrown.slice(0, chars);
  const shortError = keeps(errorCharsMin.full) ? "cut" : "other";
  return {
    state,
    claims,
    result: job.isResultDropped ? "dropped" : result,
    error: keeps(errorCharsMin.roomy) ? "thrown" : shortError,
    hasItsData: job.data === dataOf(planned),
    resultText: glimpse(job.result),
    errorText: glimpse(job.error),
  };
}
