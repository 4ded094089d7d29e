import { RELEASE_TIMEOUT_MS } from "@d-engine/client/internal";
import type { Check } from "@d-engine/coordination";
import {
  checkLeaseTtl,
  internalsOf,
  isPassing,
  type RecordChange,
  scopeOf,
  settlesWithin,
  spread,
} from "@d-engine/coordination/internal";
import { EngineError, invariant, isEngineError, type Timer } from "@d-engine/core";
import { checkClose } from "../api/argument-checks.js";
import type { JobHandler, Worker, WorkerStats, WorkOptions } from "../api/job-types.js";
import { tracer } from "../api/trace-context.js";
import { type Membership, Presence } from "../core/presence.js";
import { HEAD_START_MS } from "../core/ready-window.js";
import { type ActiveEntry, parse } from "../store/job-record.js";
import type { QueueStore } from "../store/queue-store.js";
import { Chore } from "./chore.js";
import { Claimer, type ReadyJob } from "./claimer.js";
import { type Ending, endAttempt, unrecorded } from "./end-attempt.js";
import { Maintenance } from "./maintenance.js";
import { attemptOf, type Claim, RunningJob } from "./running-job.js";
import { WorkerReports } from "./worker-reports.js";

interface WorkerSetup<Data> extends WorkOptions<Data> {
  readonly handler: JobHandler<Data, unknown>;
  readonly check: Check<Data> | undefined;
}

/** The most attempts that one transaction ends, and the most jobs that it claims. */
const batchMax = 256;
/** A larger result is stored in a transaction of its own. */
const batchedResultMax = 2_048;
const closeTimeoutMs = 30_000;
/** This many jobs give up their slots while their writes wait for free space. */
const waitingForRoomMax = 100;

/** Fills a worker's slots with jobs, runs them, and records how they ended. */
export class QueueWorker<Data> implements Worker {
  readonly closed: Promise<unknown>;
  readonly #store: QueueStore;
  readonly #setup: WorkerSetup<Data>;
  readonly #slots: number;
  readonly #presence: Presence;
  readonly #claimer: Claimer;
  readonly #maintenance: Maintenance;
  readonly #reports: WorkerReports<Data>;
  readonly #claiming: Chore;
  readonly #cancellations: Chore;
  readonly #inTrace = tracer();
  readonly #stats = { claimed: 0, lostClaims: 0, completed: 0, failed: 0 };
  /** The jobs that take up a slot: from their claim until their outcome is recorded. */
  readonly #jobs = new Set<RunningJob<Data>>();
  /** The jobs whose outcome is waiting for free space, which other jobs may create. */
  readonly #waitingForRoom = new Set<RunningJob<Data>>();
  /** The jobs whose outcome the next exchange records. */
  #ended: RunningJob<Data>[] = [];
  readonly #cleanups: (() => void)[] = [];
  #batch = batchMax;
  #isExchanging = false;
  #isTurnDeferred = false;
  /** Whether the next turn that finds nothing to claim reads the queue, even without a wake-up. */
  #mustRead = false;
  #state: "running" | "draining" | "releasing" | "closed" = "running";
  #onDrained!: (error?: unknown) => void;

  constructor(store: QueueStore, setup: WorkerSetup<Data>) {
    const { client, clock, keys } = store;
    const ttlMs = checkLeaseTtl(setup.ttlMs ?? undefined);
    const scope = scopeOf(client);
    if (scope?.stopReason !== undefined) throw scope.stopReason;
    this.#store = store;
    this.#setup = setup;
    this.#slots = setup.concurrency ?? 1;
    this.#reports = new WorkerReports(store, setup.onError);
    const onError = (error: unknown): void => this.#onTrouble(error);
    this.#claiming = new Chore(clock, () => this.#turn(), onError);
    this.#cancellations = new Chore(clock, () => this.#abortCanceled(), onError);
    this.#presence = new Presence({
      client,
      prefix: keys.prefix,
      terms: { ttlMs, outlastsBlocks: (setup.ttlMs ?? undefined) === undefined },
      onJoined: () => this.#catchUp(),
      onDeparture: () => this.#catchUp(),
      onLost: (membership) => this.#onLost(membership),
      onChanges: (changes, revision) => this.#onChanges(changes, revision),
      onFailure: (error) => this.#fail(error),
    });
    this.#claimer = new Claimer(store, this.#presence, this.#slots);
    this.#maintenance = new Maintenance({
      store,
      ranked: this.#presence,
      config: () => this.#claimer.config,
      onCrashed: (error, job, data) => {
        void this.#reports.failure(error, attemptOf(job, (data && parse(data)) as Data));
      },
      onError,
    });
    this.closed = new Promise((resolve) => {
      this.#onDrained = resolve;
    }).then((error) => this.#shutDown(error));
    this.#tieToEngine();
  }

  get stats(): WorkerStats {
    return { ...this.#stats };
  }

  async close(options?: { readonly timeoutMs?: number }): Promise<void> {
    checkClose(options);
    this.#drain(options?.timeoutMs ?? closeTimeoutMs);
    await this.closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #tieToEngine(): void {
    const { client, clock } = this.#store;
    const scope = scopeOf(client);
    const kept = clock.keepProcess?.();
    scope?.enter();
    // Leave part of the engine's time for handing back the jobs that are still running.
    const forgetStop = scope?.onStop((_, timeoutMs) => {
      this.#drain(Math.max(timeoutMs / 2, timeoutMs - RELEASE_TIMEOUT_MS));
    });
    const forgetClose = internalsOf(client).onClose?.(() => {
      this.#fail(new EngineError("CLOSED", "the worker's client was closed"));
    });
    this.#cleanups.push(() => {
      kept?.cancel();
      forgetStop?.();
      forgetClose?.();
      scope?.leave();
    });
  }

  #catchUp(): void {
    this.#maintenance.catchUp();
    this.#mustRead = true;
    this.#claiming.request();
  }

  #onChanges(changes: readonly RecordChange[], revision: number): void {
    const { keys } = this.#store;
    let wakeRevision = 0;
    for (const change of changes) {
      const { key, after } = change;
      if (key === keys.wake) this.#claimer.onAnnounced(change);
      if (key === keys.config) {
        this.#claimer.setConfig(after?.value, after?.modRevision ?? 0);
        this.#maintenance.trimSoon();
      } else if (key === keys.delay) this.#maintenance.onDelayed();
      else if (key === keys.cancel) this.#cancellations.request();
      // A deleted key is an expired permit, or a worker that has left.
      if (key === keys.wake || key === keys.config || after === undefined) {
        wakeRevision = Math.max(wakeRevision, after?.modRevision ?? revision);
      }
    }
    if (wakeRevision === 0) return;
    this.#claimer.wake(wakeRevision);
    this.#claiming.request(this.#claimer.turnDelayMs);
  }

  /** Does the next useful thing: an exchange if there is anything to write, or else a read. */
  async #turn(): Promise<void> {
    const claimer = this.#claimer;
    const membership = this.#presence.membership;
    if (membership === undefined) return;
    let [ended, picked] = this.#nextExchange();
    if (ended.length + picked.length === 0) {
      if (this.#freeSlots(0) === 0 || claimer.config.isPaused) return;
      if (claimer.isStale || claimer.hasLeftovers || this.#mustRead) {
        this.#mustRead = false;
        await claimer.read(membership.lease.lost).catch((error: unknown) => {
          this.#mustRead = true;
          if (!membership.lease.lost.aborted) throw error;
        });
        if (this.#presence.membership !== membership) return;
        [ended, picked] = this.#nextExchange();
      }
    }
    if (ended.length + picked.length > 0) await this.#exchange(membership, ended, picked);
    else if (claimer.hasLeftovers) this.#claiming.request(HEAD_START_MS);
  }

  #freeSlots(ending: number): number {
    if (this.#state !== "running") return 0;
    const waiting = Math.min(waitingForRoomMax, this.#waitingForRoom.size);
    return Math.max(0, this.#slots - this.#jobs.size + waiting + ending);
  }

  #nextExchange(): [ended: RunningJob<Data>[], picked: ReadyJob[]] {
    const ended = this.#ended.splice(0, this.#batch);
    const count = Math.min(this.#batch, this.#freeSlots(ended.length));
    return [ended, this.#claimer.pick(count, ended.length)];
  }

  async #exchange(
    membership: Membership,
    ended: readonly RunningJob<Data>[],
    picked: readonly ReadyJob[],
  ): Promise<void> {
    const claimer = this.#claimer;
    this.#isExchanging = true;
    try {
      const { isCommitted, claims } = await claimer.exchange(membership, ended, picked);
      for (const job of ended) {
        if (isCommitted) this.#onRecorded(job, "recorded");
        else void this.#endAlone(job);
      }
      for (const claim of claims) this.#start(claim);
      const lost = picked.length - claims.length;
      this.#stats.claimed += claims.length;
      this.#stats.lostClaims += lost;
      if (lost > 0 && claims.length === 0 && (claimer.isLimited || ended.length === 0)) {
        this.#claiming.request(HEAD_START_MS * spread(this.#store.clock.nowMs()));
      } else this.#turnSoon();
    } catch (error) {
      this.#onExchangeFailed(error, membership, ended);
    } finally {
      this.#isExchanging = false;
      this.#checkDrained();
    }
  }

  #onExchangeFailed(
    error: unknown,
    membership: Membership,
    ended: readonly RunningJob<Data>[],
  ): void {
    this.#claimer.forget();
    const { lost } = membership.lease;
    const isRefused = isEngineError(error) && error.outcome === "rejected" && !lost.aborted;
    // The error may also come from decoding the claimed jobs, after the commit.
    if (!isRefused || error.code === "INVALID_RESPONSE" || error.code === "VERSION_MISMATCH") {
      for (const job of ended) this.#onRecorded(job, "unknown");
      if (lost.aborted) return;
      // Jobs may be claimed that this worker knows nothing about. Ending its lease frees them.
      this.#presence.abandon(membership, "the store did not confirm a claim");
      throw error;
    }
    for (const job of ended) void this.#endAlone(job);
    // The store may be configured for smaller transactions.
    if (error.code !== "INVALID_REQUEST" || this.#batch === 1) throw error;
    this.#batch = Math.ceil(this.#batch / 4);
    this.#claiming.request();
  }

  /** Takes the next turn once the handlers that end in this iteration have ended. */
  #turnSoon(): void {
    if (this.#isTurnDeferred) return;
    this.#isTurnDeferred = true;
    const { clock } = this.#store;
    const turn = (): void => {
      this.#isTurnDeferred = false;
      this.#claiming.request();
    };
    if (clock.soon === undefined) clock.defer(turn);
    else clock.soon(turn);
  }

  #start(claim: Claim): void {
    const { handler, check } = this.#setup;
    const { group, trace, attempts } = claim.job.record;
    // Its lease has ended meanwhile, so the job will be recovered.
    if (this.#presence.membership !== claim.membership) return;
    const job: RunningJob<Data> = new RunningJob(claim, () => this.#onEnded(job));
    this.#jobs.add(job);
    this.#claimer.runsSuspect ||= claim.isSuspect;
    if (this.#state === "releasing") return job.skip();
    if (claim.permit !== undefined && this.#store.clock.nowMs() > claim.permit.startByMs)
      return job.skip();
    if (group !== undefined && attempts === 0 && this.#claimer.config.groupConcurrency > 1) {
      this.#maintenance.onStarted(group);
    }
    // The watch may have reported a cancellation before the claim's response arrived.
    const cancel = this.#presence.records.get(this.#store.keys.cancel);
    if (cancel !== undefined && cancel.modRevision > claim.job.claim.token)
      this.#cancellations.request();
    void this.#inTrace(trace, () => job.run(handler, check, this.#store.clock));
  }

  #onEnded(job: RunningJob<Data>): void {
    const { outcome, claim, writes } = job;
    const isLarge =
      outcome?.kind === "completed" && (outcome.result?.length ?? 0) > batchedResultMax;
    const isPlain = writes.length === 0 && claim.job.record.group === undefined && !isLarge;
    if (!isPlain || claim.membership.lease.lost.aborted) return void this.#endAlone(job);
    this.#ended.push(job);
    this.#turnSoon();
  }

  async #endAlone(job: RunningJob<Data>): Promise<void> {
    let ending: Ending = "lost";
    try {
      ending = await endAttempt(this.#store, job, (error) => {
        this.#reports.trouble("the end of a job is waiting for free space", error);
        this.#waitingForRoom.add(job);
        this.#turnSoon();
      });
    } catch (error) {
      this.#presence.abandon(job.claim.membership, "the store refused to end a job");
      this.#onTrouble(error);
    }
    this.#onRecorded(job, ending);
    // This freed a slot of the concurrency limit, which the last read did not know about.
    this.#mustRead ||= this.#claimer.isLimited;
    this.#turnSoon();
  }

  #onRecorded(job: RunningJob<Data>, ending: Ending): void {
    const wasRunning = this.#jobs.delete(job);
    invariant(wasRunning, `the attempt at job ${job.claim.job.id} has ended twice`);
    this.#waitingForRoom.delete(job);
    if (job.claim.isSuspect) {
      this.#claimer.runsSuspect = false;
      this.#claimer.forget();
    }
    const { outcome } = job;
    if (ending === "recorded") this.#maintenance.onFinished(1);
    if (ending === "recorded" && outcome?.kind === "completed") {
      this.#stats.completed += 1;
      if (outcome.isDropped) this.#reports.droppedResult(job.claim.job.id);
    } else if (ending !== "canceled" && outcome?.kind !== "released") {
      const error = ending === "recorded" ? job.error : unrecorded(ending, job.claim.job.id);
      this.#stats.failed += 1;
      void this.#reports.failure(error, job.attempt);
    }
    this.#checkDrained();
  }

  #onLost(membership: Membership): void {
    this.#claimer.forget();
    for (const job of this.#jobs) {
      if (job.claim.membership === membership)
        job.stop(() => unrecorded("lost", job.claim.job.id), this.#store.clock);
    }
    for (const job of this.#ended.splice(0)) this.#onRecorded(job, "lost");
  }

  async #abortCanceled(): Promise<void> {
    const jobs = [...this.#jobs];
    if (jobs.length === 0) return;
    const actives = await this.#store.values(
      jobs.map(({ claim }) => this.#store.keys.active(claim.job.id)),
    );
    for (const [at, job] of jobs.entries()) {
      const active = actives[at];
      if (active === undefined || !parse<ActiveEntry>(active).isCanceled) continue;
      const message = `job ${JSON.stringify(job.claim.job.id)} was canceled`;
      job.stop(() => new EngineError("LOCK_LOST", message), this.#store.clock);
    }
  }

  #onTrouble(error: unknown): void {
    if (isEngineError(error, "CLOSED")) this.#fail(error);
    else if (!isPassing(error) || isEngineError(error, "DISK_FULL")) {
      this.#reports.trouble("a worker's request failed and will be retried", error);
    }
  }

  #drain(timeoutMs: number): void {
    if (this.#state === "closed") return;
    if (this.#state === "running") this.#state = "draining";
    this.#after(timeoutMs, () => {
      if (this.#state === "closed") return;
      this.#state = "releasing";
      for (const job of [...this.#jobs]) job.release(closedReason);
      // If the store does not respond, the jobs are recovered when the lease ends.
      this.#after(RELEASE_TIMEOUT_MS, () => this.#stop());
    });
    this.#checkDrained();
  }

  #after(delayMs: number, callback: () => void): void {
    const timer: Timer = this.#store.clock.setTimer(delayMs, callback);
    this.#cleanups.push(() => timer.cancel());
  }

  #checkDrained(): void {
    if (this.#state !== "running" && this.#jobs.size === 0 && !this.#isExchanging) this.#stop();
  }

  #fail(error: unknown): void {
    if (this.#state === "closed") return;
    if (!isEngineError(error, "CLOSED")) this.#reports.trouble("a worker has stopped", error);
    this.#stop(error);
  }

  #stop(error?: unknown): void {
    this.#state = "closed";
    this.#claiming.stop();
    this.#cancellations.stop();
    this.#onDrained(error);
  }

  async #shutDown(error: unknown): Promise<unknown> {
    if (error === undefined && this.#jobs.size === 0 && this.#presence.membership !== undefined) {
      const finished = this.#maintenance.finish().catch((cause: unknown) => this.#onTrouble(cause));
      await settlesWithin(this.#store.clock, finished, RELEASE_TIMEOUT_MS / 3);
    }
    this.#maintenance.stop();
    await this.#presence.close();
    for (const cleanup of this.#cleanups) cleanup();
    return error;
  }
}

function closedReason(): EngineError {
  return new EngineError("CLOSED", "the worker was closed before the job finished");
}
