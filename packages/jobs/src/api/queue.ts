import type { CallOptions, EngineClient } from "@d-engine/client";
import { traced } from "@d-engine/client/internal";
import type { Check, Transaction } from "@d-engine/coordination";
import { runningOn } from "@d-engine/coordination/internal";
import { JobAdder } from "../store/job-adder.js";
import type { StoredJob } from "../store/job-record.js";
import { prepareJob } from "../store/prepare-job.js";
import type { PreparedJob, QueueChange } from "../store/queue-change.js";
import { type ConfigChange, changedConfig, parseConfig } from "../store/queue-config.js";
import { QueueStore } from "../store/queue-store.js";
import { awaitResult, countJobs, listJobs, readJobs } from "../store/read-jobs.js";
import { QueueWorker } from "../worker/queue-worker.js";
import {
  checkAdd,
  checkAddMany,
  checkConfigure,
  checkCounts,
  checkId,
  checkList,
  checkQueue,
  checkWork,
  isNewJob,
} from "./argument-checks.js";
import type {
  AddManyOptions,
  AddOptions,
  AddResult,
  JobCounts,
  JobHandler,
  JobInfo,
  JobPage,
  JobState,
  ListOptions,
  NewJob,
  QueueOptions,
  QueueSettings,
  Worker,
  WorkOptions,
} from "./job-types.js";

/**
 * Returns the job queue `name`. Delivery is at least once: a job runs again if its worker dies, so
 * make the handler idempotent. The queue needs no setup and no closing.
 *
 * @example
 * const mails = queue<{ to: string }>(engine.client(), "mails");
 * await mails.add({ to: "ann@example.com" });
 * await using worker = mails.work((job) => send(job.data.to), { concurrency: 8 });
 * @throws EngineError `INVALID_REQUEST` if the name is empty or too long
 */
export function queue<Data = unknown, Result = unknown>(
  client: EngineClient,
  name: string,
  options?: QueueOptions<Data>,
): Queue<Data, Result> {
  checkQueue({ client, name, options });
  return new Queue(client, name, options?.check ?? undefined);
}

/**
 * A job queue. Each of its writes is applied exactly once, and rejects with the outcome `unknown`
 * only if the store stays unreachable for 30 seconds.
 */
export class Queue<Data = unknown, Result = unknown> {
  readonly name: string;
  readonly #store: QueueStore;
  readonly #adder: JobAdder;
  readonly #check: Check<Data> | undefined;

  /** Use `queue` instead of calling the constructor. */
  constructor(client: EngineClient, name: string, check?: Check<Data>) {
    this.name = name;
    this.#store = new QueueStore(client, name);
    this.#adder = new JobAdder(this.#store);
    this.#check = check;
  }

  /**
   * Adds a job, and resolves once it is durable. With `tx`, it is stored when that transaction
   * commits.
   *
   * @example
   * await mails.add({ to: "ann@example.com" }, { id: "welcome-ann", delayMs: 60_000 });
   * @throws EngineError `INVALID_REQUEST` if an option is invalid, or the data is not JSON, exceeds
   *   1 MiB or fails the check; `RATE_LIMITED` if the queue is full; `DISK_FULL` if the store is
   *   full, and removing finished jobs cannot make room
   */
  async add(data: Data, options?: AddOptions): Promise<AddResult> {
    checkAdd(options);
    const context = { where: "add", check: this.#check, now: this.#store.now() };
    const [result] = await this.#add([prepareJob(data, options ?? {}, context)], options?.tx);
    return result!;
  }

  /**
   * Adds jobs in order. If one is invalid or the queue cannot take them all, none is added. Up to
   * 1,000 jobs with 1 MiB of data are stored atomically. More are stored in parts, and a failure
   * after the first part rejects with `OUTCOME_UNKNOWN`, which says how many were stored.
   *
   * @example
   * await mails.addMany(users.map((user) => ({ data: { to: user.email }, id: user.id })));
   * @throws EngineError as `add` does
   */
  async addMany(jobs: readonly NewJob<Data>[], options?: AddManyOptions): Promise<AddResult[]> {
    checkAddMany({ jobs, options });
    const now = this.#store.now();
    const prepared = Array.from(jobs, (job, at) => {
      isNewJob(job, "addMany", `jobs[${at}]`);
      return prepareJob(job.data, job, { where: `addMany: jobs[${at}]`, check: this.#check, now });
    });
    return prepared.length === 0 ? [] : await this.#add(prepared, options?.tx);
  }

  /**
   * Starts a worker, which calls `handler` for each job until it is closed. Closing the engine
   * closes its workers first, and gives running jobs until 1.5 seconds before the end of its
   * `closeTimeoutMs`, or half of that time if that is longer.
   *
   * @example
   * await using worker = mails.work(async (job) => {
   *   await send(job.data.to, { idempotencyKey: job.id, signal: job.signal });
   * });
   * @throws EngineError `INVALID_REQUEST` if an option is invalid; `CLOSED` if the engine is closing
   */
  work(handler: JobHandler<Data, Result>, options?: WorkOptions<Data>): Worker {
    checkWork({ handler, options });
    return new QueueWorker(this.#store, { ...options, handler, check: this.#check });
  }

  /** Returns a job, or `undefined` if it does not exist. Its data is not passed through the check. */
  async get(id: string, options?: CallOptions): Promise<JobInfo<Data, Result> | undefined> {
    checkId("get", id, options);
    const [job] = await readJobs(this.#store, [id], options);
    return job as JobInfo<Data, Result> | undefined;
  }

  /**
   * Waits until a job has finished, and returns what its handler returned. By default it waits
   * without a time limit.
   *
   * @throws JobFailedError if the job has failed
   * @throws EngineError `KEY_NOT_FOUND` if the job does not exist or is canceled; `DISK_FULL` if it
   *   has completed, but the store had no room for its result; `WAIT_TIMEOUT`
   */
  async result(id: string, options?: CallOptions): Promise<Result> {
    checkId("result", id, options);
    return (await awaitResult(this.#store, id, options ?? {})) as Result;
  }

  /**
   * Lists the jobs in a state: waiting and delayed ones in the order in which they are due, and
   * finished ones newest first. Jobs that change their state meanwhile are left out.
   */
  async list(state: JobState, options?: ListOptions): Promise<JobPage<Data, Result>> {
    checkList({ state, options });
    return (await listJobs(this.#store, state, options ?? {})) as JobPage<Data, Result>;
  }

  /** Counts the jobs in each state. The cost does not depend on their number. */
  async counts(options?: CallOptions): Promise<JobCounts> {
    checkCounts(options);
    return await countJobs(this.#store, options);
  }

  /**
   * Removes an unfinished job. If it is running, its signal aborts, and it is removed without its
   * `onComplete` writes when the handler ends, or after five seconds. Resolves to false if there is no
   * such job.
   */
  cancel(id: string): Promise<boolean> {
    return this.#changeJob("cancel", id, async (change, job) => {
      if (job.record.state === "completed" || job.record.state === "failed") return false;
      await change.remove(job);
      return true;
    });
  }

  /** Like `cancel`, but also removes a completed or failed job. */
  remove(id: string): Promise<boolean> {
    return this.#changeJob("remove", id, async (change, job) => {
      await change.remove(job);
      return true;
    });
  }

  /**
   * Puts a failed job at the back of the queue with all its attempts, even if the queue is full.
   * Resolves to false if there is no failed job with this id.
   */
  retry(id: string): Promise<boolean> {
    return this.#changeJob("retry", id, async (change, job) => {
      if (job.record.state !== "failed") return false;
      change.revive(job);
      return true;
    });
  }

  /** Stops all workers from claiming jobs. Running jobs finish, and `add` still works. */
  pause(): Promise<void> {
    return this.#configure({ isPaused: true });
  }

  /** Undoes `pause`. */
  resume(): Promise<void> {
    return this.#configure({ isPaused: false });
  }

  /**
   * Changes the stored settings, which all processes follow.
   *
   * @example
   * await mails.configure({ concurrency: 20, rate: { max: 100, perMs: 1_000 } });
   * @throws EngineError `INVALID_REQUEST` if a setting is out of range
   */
  async configure(settings: QueueSettings): Promise<void> {
    checkConfigure({ settings });
    await this.#configure(settings);
  }

  #add(jobs: readonly PreparedJob[], tx: Transaction | undefined): Promise<AddResult[]> {
    if (tx) return this.#store.changeIn(tx).add(jobs, { isShared: true });
    return traced(this.#adder.add(jobs));
  }

  async #changeJob(
    call: string,
    id: string,
    apply: (change: QueueChange, job: StoredJob) => Promise<boolean>,
  ): Promise<boolean> {
    checkId(call, id);
    const work = async (change: QueueChange): Promise<boolean> => {
      const job = await change.load(id);
      return job !== undefined && (await apply(change, job));
    };
    return await runningOn(this.#store.client, () => this.#store.move(work));
  }

  async #configure(settings: ConfigChange): Promise<void> {
    const key = this.#store.keys.config;
    const work = async (_: QueueChange, tx: Transaction): Promise<void> => {
      const before = parseConfig(await tx.get(key));
      const after = JSON.stringify(changedConfig(before, settings));
      // Programs configure their queues at every start, and each write interrupts the workers.
      if (after !== JSON.stringify(before)) tx.put(key, after);
    };
    await runningOn(this.#store.client, () => this.#store.move(work));
  }
}
