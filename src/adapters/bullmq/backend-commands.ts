import type {
  IQueueBackend,
  JobJson,
  JobProgress,
  JobsOptions,
  ParentKeyOpts,
  RepeatableOptions,
  RetryOptions,
} from "bullmq";
import { LEAN_CHARS_MAX } from "../../jobs/core/reserve.ts";
import { BackendQueries } from "./backend-queries.ts";
import { changeEach, clean, drain, keysUpTo, obliterate } from "./bulk.ts";
import { unsupported } from "./errors.ts";
import { trimEvents } from "./event-trimming.ts";
import { publish, wake } from "./events.ts";
import { add, addFlow, optsText, requestOf } from "./jobs/add.ts";
import { release } from "./jobs/deduplication.ts";
import { addLog, trimLogs } from "./jobs/logs.ts";
import { remove } from "./jobs/remove.ts";
import { advanceScheduler, removeScheduler, upsertScheduler } from "./jobs/schedulers.ts";
import { StoredJob } from "./jobs/stored-job.ts";
import {
  changeDelay,
  changePriority,
  leaveParent,
  promote,
  reprocess,
} from "./jobs/transitions.ts";
import { numberOf } from "./numbers.ts";
import { sortKey } from "./queue-keys.ts";
import { changeMeta, type RateWindow, rateWindowOf, setPaused } from "./queue-meta.ts";
import { removeFamily } from "./remove-family.ts";
import { readEntries } from "./store/reads.ts";

type Added = { job: JobJson; jobId: string; parentKeyOpts?: ParentKeyOpts };
type Flow = Parameters<IQueueBackend["addFlow"]>[0];

/** The part of a BullMQ job that the backend reads. */
export interface JobHandle {
  readonly id?: string | undefined;
  readonly opts: JobsOptions;
}

/** The methods of `IQueueBackend` with which producers and administrators change a queue. */
export class BackendCommands extends BackendQueries {
  async addJob(job: JobJson, jobId: string, parentKeyOpts?: ParentKeyOpts): Promise<string> {
    const request = requestOf(job, jobId, parentKeyOpts);
    const result = await this.store.run((draft) => add(draft, this.queue, request));
    if (typeof result === "string") return result;
    throw result;
  }

  async addJobs(
    entries: Added[],
    onAdded?: (index: number, id: string) => void,
  ): Promise<string[]> {
    // Check all jobs first, so that bad input adds none.
    const requests = entries.map((one) => requestOf(one.job, one.jobId, one.parentKeyOpts));
    const added = requests.map(async (request, index) => {
      const result = await this.store.run((draft) => add(draft, this.queue, request));
      if (typeof result !== "string") throw result;
      onAdded?.(index, result);
      return result;
    });
    await Promise.allSettled(added);
    return await Promise.all(added);
  }

  async addFlow(entries: Flow): ReturnType<IQueueBackend["addFlow"]> {
    const jobs = entries.map(({ jobData, jobId, parentKeyOpts, prefix, queueName }) => {
      return { queue: `${prefix}:${queueName}`, request: requestOf(jobData, jobId, parentKeyOpts) };
    });
    const now = Date.now();
    return await this.store.run((draft) => addFlow(draft, jobs, now));
  }

  /** Called by `job.addJob(redisClient)`. */
  addJobToTransaction(): Promise<never> {
    return Promise.reject(unsupported("adding a job to a Redis transaction; use queue.add"));
  }

  async addJobScheduler(
    schedulerId: string,
    millis: number,
    data: string,
    templateOpts: JobsOptions,
    repeat: RepeatableOptions,
    opts: JobsOptions,
  ): Promise<[string, number]> {
    const iteration = { schedulerId, millis, opts, now: Date.now() };
    const template = { repeat, data, opts: optsText(templateOpts) };
    return await this.store.run((draft) => upsertScheduler(draft, this.queue, iteration, template));
  }

  updateJobSchedulerNextMillis(
    schedulerId: string,
    millis: number,
    _data: string,
    opts: JobsOptions,
    producerId?: string,
  ): Promise<string | null> {
    const iteration = { schedulerId, millis, opts, now: Date.now() };
    const { store, queue } = this;
    // BullMQ drops the current job if this fails, and that job may be the one that frees space.
    return store.move(queue, (draft) => advanceScheduler(draft, queue, iteration, producerId));
  }

  removeJobScheduler(schedulerId: string): Promise<number> {
    const { store, queue } = this;
    return store.move(queue, (draft) => (removeScheduler(draft, queue, schedulerId) ? 0 : 1));
  }

  async updateData({ id }: JobHandle, data: unknown): Promise<void> {
    const text = JSON.stringify(data) ?? "{}";
    await this.withJob(id, (job) => {
      job.required("updateData").draft.putText(this.queue.of("data", job.id), text);
    });
  }

  async updateProgress(jobId: string, value: JobProgress): Promise<void> {
    const progress = JSON.stringify(value) ?? "null";
    const update = (job: StoredJob): void => {
      job.required("updateProgress").update({ progress });
      job.emit("progress", { data: progress });
    };
    // A processor that reports a percentage must not fail because the store is full.
    if (progress.length <= LEAN_CHARS_MAX) await this.moveJob(jobId, update);
    else await this.withJob(jobId, update);
  }

  addLog(jobId: string, line: string, keep?: number): Promise<number> {
    return this.withJob(jobId, (job) => addLog(job, String(line ?? ""), numberOf(keep)));
  }

  async clearLogs(jobId: string, keep?: number): Promise<void> {
    await this.moveJob(jobId, (job) => trimLogs(job, keep ?? 0));
  }

  changeDelay(jobId: string, delay: number): Promise<void> {
    const now = Date.now();
    return this.moveJob(jobId, (job) => changeDelay(job, now, delay));
  }

  async changePriority(jobId: string, given = 0, lifo = false): Promise<void> {
    const priority = numberOf(given);
    sortKey(priority, "priority");
    await this.moveJob(jobId, (job) => changePriority(job, priority, lifo));
  }

  promote(jobId: string): Promise<void> {
    return this.moveJob(jobId, promote);
  }

  retryFinishedJob(
    job: JobHandle,
    state: "failed" | "completed",
    opts?: RetryOptions,
  ): Promise<void> {
    const how = { ...opts, lifo: Boolean(job.opts.lifo) };
    return this.moveJob(job.id, (stored) => reprocess(stored, state, how));
  }

  async remove(jobId: string, withChildren: boolean): Promise<number> {
    if (withChildren) return Number(await removeFamily(this.store, this.queue, jobId, "all"));
    return Number(await this.moveJob(jobId, (job) => remove(job, false)));
  }

  async removeUnprocessedChildren(jobId: string): Promise<void> {
    await removeFamily(this.store, this.queue, jobId, "unprocessed");
  }

  removeChildDependency(jobId: string, parentKey: string): Promise<boolean> {
    return this.moveJob(jobId, (job) => leaveParent(job, parentKey));
  }

  removeDeduplicationKey(id: string, jobId: string): Promise<number> {
    return this.store.run((draft) => Number(release(draft, this.queue, id, jobId)));
  }

  deleteDeduplicationKey(id: string): Promise<number> {
    return this.store.run((draft) => Number(release(draft, this.queue, id)));
  }

  async retryFinishedJobs(
    state: "failed" | "completed" = "failed",
    limit = 1_000,
    timestamp = Date.now(),
  ): Promise<number> {
    const { store, queue } = this;
    const entries = await readEntries(store, keysUpTo(queue.index[state], timestamp), { limit });
    await changeEach(store, queue, entries, (job) => reprocess(job, state));
    return Number(entries.length >= limit);
  }

  async promoteJobs(limit = 1_000): Promise<number> {
    const { store, queue } = this;
    const entries = await readEntries(store, { prefix: queue.index.delayed }, { limit });
    await changeEach(store, queue, entries, (job) => {
      // As in Redis, and unlike `promote`, this keeps the delay.
      job.makeReady();
      job.emit("waiting", { prev: "delayed" });
    });
    return Number(entries.length >= limit);
  }

  pause(isPaused: boolean): Promise<void> {
    return this.store.move(this.queue, (draft) => setPaused(draft, this.queue, isPaused));
  }

  drain(withDelayed: boolean): Promise<void> {
    return drain(this.store, this.queue, withDelayed);
  }

  cleanJobsByState(state: string, timestamp: number, limit = 0): Promise<string[]> {
    return clean(this.store, this.queue, { state, timestamp, limit });
  }

  async obliterate(opts: { force: boolean; count: number }): Promise<number> {
    return (await obliterate(this.store, this.queue, opts)) ? 0 : 1;
  }

  /** A job and its index key change in one transaction, so there are no orphans. */
  removeOrphanedJobs(): Promise<number> {
    return Promise.resolve(0);
  }

  /** Only old versions of BullMQ on Redis wrote that key. */
  removeDeprecatedPriorityKey(): Promise<number> {
    return Promise.resolve(0);
  }

  setQueueMeta(values: Record<string, string | number>): Promise<number> {
    const fields = Object.entries(values).map(([name, value]) => [name, String(value)]);
    const meta = Object.fromEntries(fields);
    return this.store.move(this.queue, (draft) => changeMeta(draft, this.queue, meta));
  }

  removeQueueMetaFields(names: string[]): Promise<number> {
    const fields = Object.fromEntries(names.map((name) => [name, undefined]));
    return this.store.move(this.queue, (draft) => changeMeta(draft, this.queue, fields));
  }

  async setRateLimit(given: number): Promise<void> {
    const expireTimeMs = numberOf(given);
    sortKey(expireTimeMs, "expireTimeMs");
    const until = this.store.clock.wallMs() + expireTimeMs;
    const window: RateWindow = { count: Number.MAX_SAFE_INTEGER, until };
    await this.store.move(this.queue, (draft) => draft.put(this.queue.limiter, window));
  }

  removeRateLimitKey(): Promise<number> {
    return this.store.run((draft) => {
      if (rateWindowOf(draft, this.queue) === undefined) return 0;
      draft.delete(this.queue.limiter);
      wake(draft, this.queue);
      return 1;
    });
  }

  trimEvents(maxLength: number): Promise<number> {
    return trimEvents(this.store, this.queue, maxLength);
  }

  async publishEvent(fields: Record<string, string | number>, maxEvents?: number): Promise<string> {
    const idOf = await this.store.run((draft) => publish(draft, this.queue, fields, maxEvents));
    return idOf();
  }

  protected withJob<T>(id: string | undefined, operation: (job: StoredJob) => T): Promise<T> {
    return this.store.run((draft) => operation(new StoredJob(draft, this.queue, id ?? "")));
  }

  /** Like `withJob`, for an operation that a full store accepts too. See `Batcher.move`. */
  protected moveJob<T>(id: string | undefined, operation: (job: StoredJob) => T): Promise<T> {
    const { store, queue } = this;
    return store.move(queue, (draft) => operation(new StoredJob(draft, queue, id ?? "")));
  }
}
