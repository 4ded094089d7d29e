import type {
  IQueueBackend,
  KeepJobs,
  MoveToDelayedOpts,
  MoveToWaitingChildrenOpts,
  RetryJobOpts,
  WorkerOptions,
} from "bullmq";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { LeaseShare } from "../../jobs/core/lease-share.ts";
import { BackendCommands, type JobHandle } from "./backend-commands.ts";
import { listClient } from "./clients.ts";
import { connectionClosed, dataMissing } from "./errors.ts";
import { EventReader, type StreamEntry } from "./event-reader.ts";
import { emitIfDrained } from "./events.ts";
import { type Failure, failureOf, shortened } from "./jobs/failure.ts";
import { type JobRecord, toJobJson } from "./jobs/job-record.ts";
import { countFinished } from "./jobs/metrics.ts";
import { StoredJob } from "./jobs/stored-job.ts";
import * as transitions from "./jobs/transitions.ts";
import { numberOf } from "./numbers.ts";
import { splitLast } from "./queue-keys.ts";
import type { Batcher } from "./store/batcher.ts";
import type { Draft } from "./store/draft.ts";
import { parsed, readTexts } from "./store/reads.ts";
import { type Claim, promoteDue } from "./worker/claim.ts";
import { Consumer } from "./worker/consumer.ts";
import type { Ending } from "./worker/exchanger.ts";
import { TTL_MS_DEFAULT } from "./worker/lock-terms.ts";
import { trimOf } from "./worker/queue-exchange.ts";
import { type FinishPoint, type Keep, keepOf, noteFinish, Retention } from "./worker/retention.ts";

const { NO_TOKEN } = transitions;

export interface BackendSetup {
  readonly store: Batcher;
  readonly qualifiedName: string;
  /** The options of the BullMQ object that owns the backend. */
  readonly options: Partial<WorkerOptions>;
  readonly isWorker: boolean;
  readonly ttlMs: number | undefined;
}

type KeepOption = boolean | number | KeepJobs | undefined;
type Finished = { result: unknown[] | undefined; finishedOn: number };

/** The keys that a queue has in Redis. */
const redisKeyTypes = [
  ...["", "id", "meta", "events", "marker", "limiter", "repeat", "pc", "de"],
  ...["wait", "waiting-children", "paused", "prioritized", "delayed", "active"],
  ...["completed", "failed", "stalled", "stalled-check"],
];

/** BullMQ's backend for one queue. Adds the lifecycle and a worker's methods to its base classes. */
export class Backend extends BackendCommands implements IQueueBackend {
  readonly minimumBlockTimeout = 0.001;
  closing: Promise<void> | undefined;
  readonly #setup: BackendSetup;
  readonly #consumer: Consumer;
  readonly #retention: Retention;
  #events: EventReader | undefined;
  /** Resolves to the lease under which an event listener is listed. */
  #listing: Promise<LeaseShare> | undefined;

  constructor(setup: BackendSetup) {
    super(setup.store, setup.qualifiedName);
    this.#setup = setup;
    const { store, options, isWorker, ttlMs } = setup;
    const { queue } = this;
    const onError = (error: unknown) => this.#report(error);
    const workerName = isWorker ? this.clientName(options.name && `:w:${options.name}`) : undefined;
    const onDrained = () => this.#retention.flush();
    this.#consumer = new Consumer({ store, queue, options, workerName, ttlMs, onError, onDrained });
    this.#retention = new Retention(store, queue, onError);
  }

  /** BullMQ shows these as `queue.keys`. The ioredis adapter can refuse them only if they have names. */
  get keys(): Record<string, string> {
    return Object.fromEntries(redisKeyTypes.map((type) => [type, this.toKey(type)]));
  }

  forQueue(name: string, prefix = splitLast(this.qualifiedName)[0]): Backend {
    const backend = new Backend({
      ...this.#setup,
      qualifiedName: `${prefix}:${name}`,
      isWorker: false,
    });
    return backend.on("error", (error) => this.emit("error", error));
  }

  async waitUntilReady(): Promise<void> {
    await this.#consumer.join();
    if (this.#listing !== undefined) await this.#listing;
  }

  /** Only `QueueEvents` calls this, when it starts to listen. */
  async setName(name: string): Promise<void> {
    this.#listing ??= this.#list(name);
    try {
      await this.#listing;
    } catch (error) {
      this.#listing = undefined;
      // If this call failed, `QueueEvents` would never start to listen.
      if (this.store.ready !== undefined || isEngineError(error, "CLOSED")) throw error;
      this.#report(error);
    }
  }

  close(force = false): Promise<void> {
    this.closing ??= this.#close(force);
    return this.closing;
  }

  async disconnect(): Promise<void> {
    this.#reader.close();
    await this.disconnectBlocking();
  }

  disconnectBlocking(): Promise<void> {
    this.#consumer.interrupt(true);
    return Promise.resolve();
  }

  reconnectBlocking(): Promise<void> {
    this.#consumer.interrupt(false);
    return Promise.resolve();
  }

  /** Has no timeout, because a watch notices a lost connection by itself. */
  async readEvents(id: string): Promise<[string, StreamEntry[]][]> {
    return [[this.toKey("events"), await this.#reader.read(id)]];
  }

  async waitForJob(timeoutSeconds: number): Promise<{ member: string; score: number } | null> {
    return (await this.#consumer.wait(timeoutSeconds * 1_000)) ? { member: "0", score: 0 } : null;
  }

  async moveToActive(token: string): Promise<unknown[]> {
    return (await this.#nextJobOf(await this.#consumer.next(token))) ?? [null, 0, 0, 0];
  }

  async moveToCompleted(
    job: JobHandle,
    value: unknown,
    keep: KeepOption,
    token: string,
    fetchNext: boolean,
  ): Promise<Finished> {
    const outcome = JSON.stringify(value) ?? "null";
    const kept = keepOf(keep ?? this.#setup.options.removeOnComplete);
    return await this.#finish(
      job,
      { state: "completed", outcome, failure: {}, token },
      kept,
      fetchNext,
    );
  }

  moveToFailed(
    job: JobHandle,
    reason: string,
    keep: KeepOption,
    token: string,
    fetchNext: boolean,
    fields?: Failure,
  ): Promise<Finished> {
    const outcome = reason === undefined ? "null" : shortened(String(reason));
    const kept = keepOf(keep ?? this.#setup.options.removeOnFail);
    const failure = failureOf(fields);
    return this.#finish(job, { state: "failed", outcome, failure, token }, kept, fetchNext);
  }

  async moveToDelayed(
    jobId: string,
    now: number,
    delay: number,
    token = NO_TOKEN,
    { skipAttempt, fieldsToUpdate, fetchNext }: MoveToDelayedOpts = {},
  ): Promise<unknown[] | undefined> {
    const how = { token, now, delay, isAttempt: !skipAttempt, failure: failureOf(fieldsToUpdate) };
    let record!: JobRecord;
    const next = await this.#thenClaim(jobId, token, Boolean(fetchNext), (job, claimNext) => {
      record = job.record;
      transitions.postpone(job, how);
      return claimNext();
    });
    const { reports } = this.#consumer;
    if (how.isAttempt) reports.failed("retried", { id: jobId, record }, how.failure, now);
    else reports.succeeded("paused", { id: jobId, record }, now);
    return next?.kind === "job" || next?.kind === "later" ? await this.#nextJobOf(next) : [];
  }

  async retryJob(
    jobId: string,
    lifo: boolean,
    token = NO_TOKEN,
    opts?: RetryJobOpts,
  ): Promise<void> {
    const how = { token, lifo, failure: failureOf(opts?.fieldsToUpdate) };
    const now = Date.now();
    let record!: JobRecord;
    await this.#thenClaim(jobId, token, false, (job) => {
      promoteDue(job.draft, job.queue, now);
      record = job.record;
      transitions.retry(job, how);
      return undefined;
    });
    this.#consumer.reports.failed("retried", { id: jobId, record }, how.failure, now);
  }

  async moveToWaitingChildren(
    id: string,
    token: string,
    opts?: MoveToWaitingChildrenOpts,
  ): Promise<boolean> {
    const childKey = opts?.child && `${opts.child.queue}:${opts.child.id}`;
    const how = { token, childKey, now: Date.now() };
    const wait = () =>
      this.moveJob(id, (job) => transitions.waitForChildren(job, how) && job.record);
    const record = await this.#consumer.ending(id, wait, Boolean);
    if (record) this.#consumer.reports.succeeded("paused", { id, record }, how.now);
    return Boolean(record);
  }

  moveJobFromActiveToWait(jobId: string, token = NO_TOKEN): Promise<number> {
    const giveBack = () => this.moveJob(jobId, (job) => transitions.giveBack(job, token));
    return this.#consumer.ending(jobId, giveBack);
  }

  moveStalledJobsToWait(): Promise<string[]> {
    return this.#consumer.checkStalled();
  }

  async extendLock(jobId: string, token: string, given: number): Promise<number> {
    const durationMs = numberOf(given);
    const held = this.#consumer.held(jobId);
    if (held?.token === token) held.leftMs = durationMs;
    const extend = () =>
      this.moveJob(jobId, (job) => transitions.extendLock(job, token, durationMs));
    const isLost = (isExtended: boolean) => !isExtended && held?.token === token;
    return Number(await this.#consumer.ending(jobId, extend, isLost));
  }

  async extendLocks(jobIds: string[], tokens: string[], durationMs: number): Promise<string[]> {
    const extensions = jobIds.map((id, at) => this.extendLock(id, tokens[at] ?? "", durationMs));
    const extended = await Promise.all(extensions);
    return jobIds.filter((_, at) => extended[at] === 0);
  }

  protected override withJob<T>(
    id: string | undefined,
    operation: (job: StoredJob) => T,
  ): Promise<T> {
    return this.#consumer.about(id, () => super.withJob(id, operation));
  }

  protected override moveJob<T>(
    id: string | undefined,
    operation: (job: StoredJob) => T,
  ): Promise<T> {
    return this.#consumer.about(id, () => super.moveJob(id, operation));
  }

  #report(error: unknown): void {
    this.#consumer.reports.trouble(error);
    this.emit("error", error);
  }

  get #reader(): EventReader {
    this.#events ??= new EventReader(this.store, this.queue);
    return this.#events;
  }

  async #list(name: string): Promise<LeaseShare> {
    const { store, queue } = this;
    await this.#reader.start();
    const { ttlMs } = this.#setup;
    const terms = { ttlMs: ttlMs ?? TTL_MS_DEFAULT, outlastsBlocks: ttlMs === undefined };
    const lease = await LeaseShare.take(store.client, terms);
    try {
      await listClient(store, queue, name, lease);
      return lease;
    } catch (error) {
      await lease.leave();
      throw error;
    }
  }

  async #close(force: boolean): Promise<void> {
    await this.disconnect();
    if (force) this.#retention.cancel();
    else {
      await this.#retention.flush();
      // Without a client, every call has already reported why.
      await Promise.allSettled([this.store.settled()]);
    }
    await this.#consumer.close();
    // `setName` has reported any failure.
    const [listing] = await Promise.allSettled([this.#listing]);
    if (listing.status === "fulfilled") await listing.value?.leave();
    this.emit("close");
  }

  async #finish(
    { id, opts }: JobHandle,
    result: Pick<transitions.Finish, "state" | "outcome" | "failure" | "token">,
    keep: Keep,
    fetchNext: boolean,
  ): Promise<Finished> {
    const { queue } = this;
    const { state, token } = result;
    const now = Date.now();
    const how = { ...result, now, attempts: opts.attempts ?? 0, isKept: keep.count !== 0 };
    const pointsMax = numberOf(this.#setup.options.metrics?.maxDataPoints);
    const { rank } = this.#consumer;
    const dataChars = this.#consumer.held(id)?.chars ?? 0;
    let stored: transitions.Finish = how;
    let pointOf: (() => FinishPoint) | undefined;
    let record!: JobRecord;
    const end = (job: StoredJob): void => {
      record = job.record;
      stored = transitions.fittedFinish(job, how);
      transitions.finish(job, stored);
      pointOf = stored.isKept ? noteFinish(job) : undefined;
      if (pointsMax) countFinished(job.draft, queue.metrics(state), { now, pointsMax, rank });
    };
    const ending: Ending = {
      id: String(id),
      operation: (draft: Draft) => end(new StoredJob(draft, queue, id ?? "")),
      keptIn: how.isKept ? `${state}/` : undefined,
      trim: how.isKept ? trimOf(state, keep, now) : undefined,
      isTrimmed: false,
    };
    const endAndClaim = (job: StoredJob, claimNext: () => Claim | undefined) => {
      end(job);
      const claim = claimNext();
      if (!isAnswer(claim)) emitIfDrained(job.draft, queue);
      return claim;
    };
    const next = await this.#thenClaim(id, token, fetchNext, endAndClaim, ending);
    const run = { id: ending.id, record };
    if (state === "completed") this.#consumer.reports.succeeded(state, run, now);
    else this.#consumer.reports.failed(state, run, how.failure, now);
    if (state === "completed" && stored.outcome !== how.outcome) {
      const message = `job ${id} has completed, but ${stored.failure.failedReason}`;
      this.#report(
        new EngineError("DISK_FULL", `${message}; set removeOnComplete, or delete keys`),
      );
    }
    const chars = dataChars + stored.outcome.length + (stored.failure.stacktrace?.length ?? 0);
    if (pointOf !== undefined && !ending.isTrimmed) {
      const finished = { state, keep, now, point: pointOf() };
      await this.#retention.apply(finished, { chars, hasNext: next?.kind === "job" });
    }
    return {
      result: isAnswer(next) || next?.kind === "later" ? await this.#nextJobOf(next) : [],
      finishedOn: now,
    };
  }

  async #thenClaim(
    id: string | undefined,
    token: string,
    fetchNext: boolean,
    operation: (job: StoredJob, claimNext: () => Claim | undefined) => Claim | undefined,
    ending?: Ending,
  ): Promise<Claim | undefined> {
    const inDraft = (draft: Draft, claimNext: () => Claim | undefined) =>
      operation(new StoredJob(draft, this.queue, id ?? ""), claimNext);
    const run = () => this.#consumer.run(token, fetchNext && !this.closing, inDraft, ending);
    try {
      const next = await this.#consumer.ending(id, run);
      const mayClaim = next?.kind === "later" && !this.closing;
      return mayClaim ? await this.#consumer.claimIfDeclined(token) : next;
    } catch (error) {
      // A full store gets here only if it has no room even for a lean ending.
      const isOutage =
        isPassing(error) ||
        isEngineError(error, "WAIT_TIMEOUT") ||
        isEngineError(error, "SESSION_EXPIRED");
      if (!isOutage || !this.#consumer.isWorking) throw error;
      // BullMQ would fail the job with any other error, even if its processor has succeeded. With
      // this one it tries again, which is safe: if the call did take effect, the lock is gone.
      this.#report(error);
      throw connectionClosed(error);
    }
  }

  /**
   * Returns BullMQ's tuple: the job, its id, the delay of the rate limit, and the next due time. Without
   * a tuple, a worker asks again instead of reporting that it is drained.
   */
  async #nextJobOf(claim: Claim): Promise<unknown[] | undefined> {
    if (claim.kind === "later") return undefined;
    if (claim.kind !== "job") {
      const dueAt = claim.kind === "idle" && !claim.isBlocked ? claim.dueAt : undefined;
      return [null, 0, claim.kind === "limited" ? claim.forMs : 0, dueAt ?? 0];
    }
    const { id, data } = claim;
    let [record, text] = [claim.record, data.text];
    try {
      if (!data.isRead) {
        const [stored, read] = await readTexts(this.store, [this.queue.of("job", id), data.key]);
        [record, text] = [record ?? parsed<JobRecord>(stored), read];
      }
    } catch (error) {
      // The job must not run without its data. It is recovered when its lock expires.
      this.#report(error);
      return undefined;
    }
    // The queue has been obliterated since the claim.
    if (record === undefined) return undefined;
    if (text !== undefined) return [toJobJson(id, record, text), id, 0, 0];
    // With a deferred failure, BullMQ fails the job without calling the processor.
    const failed = { ...record, deferredFailure: dataMissing(id).message };
    return [toJobJson(id, failed, "null"), id, 0, 0];
  }
}

/** Whether the claim has something to report: a job, or a reason to wait for one. */
function isAnswer(claim: Claim | undefined): claim is Claim & { kind: "job" | "limited" | "idle" } {
  if (claim === undefined || claim.kind === "later") return false;
  return claim.kind !== "idle" || claim.isBlocked || claim.dueAt !== undefined;
}
