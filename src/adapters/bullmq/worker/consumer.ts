import type { WorkerOptions } from "bullmq";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import { RELEASE_TIMEOUT_MS } from "../../../client/api/kv/release.ts";
import { CopyGroup } from "../../../coordination/internal/copy-group.ts";
import { PartHealth } from "../../../coordination/internal/part-health.ts";
import { isPassing } from "../../../coordination/internal/passing-errors.ts";
import { registerCopy } from "../../../coordination/internal/running-copies.ts";
import { settlesWithin } from "../../../coordination/internal/waiting.ts";
import { runningOn, scopeOf } from "../../../coordination/recipe-ports.ts";
import { Presence } from "../../../jobs/core/presence.ts";
import { HistoryRecorder } from "../../../jobs/history/history-recorder.ts";
import { cardOf, listClient } from "../clients.ts";
import { connectionClosed, isLockGone } from "../errors.ts";
import { historySourceOf } from "../history-source.ts";
import { StoredJob } from "../jobs/stored-job.ts";
import { endGrace, giveBack, NO_TOKEN } from "../jobs/transitions.ts";
import { listedName, type QueueKeys } from "../queue-keys.ts";
import type { Batcher } from "../store/batcher.ts";
import type { Draft } from "../store/draft.ts";
import { readEntries } from "../store/reads.ts";
import { warnAbout } from "../warn-about.ts";
import { AttemptReports } from "./attempt-reports.ts";
import { type Claim, claim, LATER } from "./claim.ts";
import { type Ending, Exchanger } from "./exchanger.ts";
import { type HeldJob, HeldJobs } from "./held-jobs.ts";
import { type LockTerms, lockTermsOf } from "./lock-terms.ts";
import { recoverStalled } from "./stalled.ts";

export interface ConsumerSetup {
  readonly store: Batcher;
  readonly queue: QueueKeys;
  readonly options: Partial<WorkerOptions>;
  /** The name under which a worker is listed. Other backends claim without registering. */
  readonly workerName: string | undefined;
  /** The backend's option, if the application has set it. */
  readonly ttlMs: number | undefined;
  readonly onError: (error: unknown) => void;
  /** Called when a closing engine has seen the worker's last job end. It waits for the result. */
  readonly onDrained: () => Promise<void>;
}

/** Claims a job as part of an operation, unless that is not wanted. */
export type ClaimNext = () => Claim | undefined;

const stopped: Claim = { kind: "idle", isBlocked: true, dueAt: undefined };
const joinTimeoutMs = 30_000;
/** BullMQ asks again at once after an error, so a failed claim takes at least this long. */
const failureDelayMs = 1_000;
/** How often one call asks before it returns to BullMQ, and how often it does so without a pause. */
const tries = { max: 50, atOnce: 3, pauseMs: 20 };
/** A batch that keeps conflicting stops claiming, so that its jobs can finish. */
const conflictsWithClaimsMax = 4;
const unreportedStallsMax = 10_000;

/** The side of a backend that takes jobs: registration, claims, waiting and recovery. */
export class Consumer {
  readonly reports: AttemptReports;
  readonly #setup: ConsumerSetup;
  readonly #exchanger: Exchanger;
  readonly #sleepers = new Set<() => void>();
  readonly #held: HeldJobs;
  #terms: LockTerms | undefined;
  #presence: Presence | undefined;
  #health: PartHealth | undefined;
  #history: HistoryRecorder | undefined;
  #forgetEngine: (() => void) | undefined;
  /** Whether the engine is closing or closed. BullMQ's worker then idles until it is closed too. */
  /** Read at construction, because the worker registers later. */
  readonly #group = CopyGroup.current();
  #isStopping = false;
  #listed: Promise<void> | undefined;
  #failure: unknown;
  #isClosed = false;
  #isInterrupted = false;
  #claims = 0;
  #wakeRevision = 0;
  #wakes = 0;
  /** The last claim, if it found nothing and there was no wake-up since it began. */
  #idle: Extract<Claim, { kind: "idle" }> | undefined;
  #hasTimedOut = false;
  /** When the first delayed job that the last empty claim has seen is due. */
  #dueAt = Number.POSITIVE_INFINITY;
  /** Whether BullMQ checks for stalled jobs on this worker, and those it has not heard of yet. */
  #recovers = false;
  #stalls: string[] = [];
  #recovery: Promise<unknown> = Promise.resolve();
  #isRecoveryQueued = false;
  #recoveryTimer: Timer | undefined;

  constructor(setup: ConsumerSetup) {
    this.#setup = setup;
    this.reports = new AttemptReports(setup.store, setup.queue, () => this.history);
    this.#exchanger = new Exchanger(setup.store, setup.queue, () => this.#claimant);
    this.#held = new HeldJobs(setup.store, (job) => void this.#endGrace(job));
  }

  get rank(): number {
    return this.#presence?.rank ?? 0;
  }

  /** Records the jobs that this backend starts and finishes. `undefined` once it has closed. */
  get history(): HistoryRecorder | undefined {
    if (this.#isClosed) return undefined;
    const { store, queue } = this.#setup;
    this.#history ??= new HistoryRecorder(historySourceOf(store.client, queue), (error) =>
      warnAbout(store.client, queue, `cannot store the history of ${queue.qualifiedName}`, error),
    );
    return this.#history;
  }

  /** Whether this is a worker that is neither pausing nor closing. */
  get isWorking(): boolean {
    return this.#presence !== undefined && !this.#isInterrupted;
  }

  /** Registers a worker, and resolves when it may claim jobs. */
  async join(): Promise<void> {
    const { store, workerName } = this.#setup;
    if (store.ready !== undefined) await store.ready;
    if (workerName === undefined || this.#isClosed || this.#isStopping) return;
    const presence = this.#presence ?? this.#register(workerName);
    const deadlineMs = store.clock.nowMs() + joinTimeoutMs;
    while (presence.membership === undefined && !this.#isClosed && !this.#isStopping) {
      if (this.#failure !== undefined) throw this.#failure;
      const leftMs = deadlineMs - store.clock.nowMs();
      if (leftMs <= 0) {
        const what = `the worker could not register with the store within ${joinTimeoutMs} ms`;
        throw new EngineError("CLUSTER_UNAVAILABLE", what);
      }
      await this.#sleep(leftMs);
    }
    await this.#listed;
  }

  /** Claims the next job without ending one. */
  async next(token: string): Promise<Claim> {
    // BullMQ asks after every wait. If nothing has happened, the store need not be asked.
    const known = this.#hasTimedOut && this.#idleForMs() > 0 ? this.#idle : undefined;
    this.#hasTimedOut = false;
    if (known !== undefined) return known;
    try {
      for (let asked = 1; ; asked++) {
        await this.join();
        if (this.#isStopping) return stopped;
        const wakes = this.#wakes;
        const result =
          (await this.run(token, true, (_, claimNext) => claimNext(), "none")) ?? LATER;
        if (result.kind !== "later") return result;
        if (asked === tries.max || this.#isInterrupted) return LATER;
        if (asked >= tries.atOnce && wakes === this.#wakes) await this.#sleep(tries.pauseMs);
      }
    } catch (error) {
      if (!this.#isInterrupted) await this.#sleep(failureDelayMs);
      throw error;
    }
  }

  /**
   * Runs an operation that may end by claiming the next job. `ending` is the same for an exchange, which
   * is used if it can be, or `"none"` if the operation only claims.
   */
  async run(
    token: string,
    wantsNext: boolean,
    operation: (draft: Draft, claimNext: ClaimNext) => Claim | undefined,
    ending?: Ending | "none",
  ): Promise<Claim | undefined> {
    const { store, queue } = this.#setup;
    const now = Date.now();
    const wakes = this.#wakes;
    if (wantsNext) this.#idle = undefined;
    this.#claims += Number(wantsNext);
    let result: Claim | undefined | "declined" = "declined";
    // Only a transaction can make a delayed job ready, so an exchange would waste a sync.
    const isDue = wantsNext && this.#dueAt <= now;
    if (isDue) this.#dueAt = Number.POSITIVE_INFINITY;
    try {
      if (ending !== undefined && !isDue && this.#mayExchange(token, ending)) {
        const ended = ending === "none" ? undefined : ending;
        result = await this.#exchanger.submit(ended, wantsNext ? token : undefined);
      }
      if (result === "declined") {
        result = undefined;
        result = await store.move(queue, (draft) => {
          result = undefined;
          result = operation(draft, () => (wantsNext ? this.#claim(draft, token, now) : undefined));
          return result;
        });
      }
      if (!wantsNext) return undefined;
      this.#idle = result?.kind === "idle" && wakes === this.#wakes ? result : undefined;
      if (result?.kind === "idle") this.#dueAt = result.dueAt ?? Number.POSITIVE_INFINITY;
      if (result?.kind !== "job") return result;
      this.#hold(result, token, this.#lockTerms.lockMs);
      if (result.since !== undefined) this.history?.started(result.since);
      return result;
    } catch (error) {
      // The claim may have been applied, but BullMQ will never run the job.
      const isInDoubt = isEngineError(error) && error.outcome === "unknown";
      if (result !== "declined") {
        if (isInDoubt && result?.kind === "job") this.#hold(result, token, 0);
      } else if (wantsNext && !this.#isClosed) {
        this.#held.add({ id: `\0${token}`, token, isUnknown: true, chars: 0, leftMs: 0, calls: 0 });
      }
      throw error;
    } finally {
      this.#claims -= Number(wantsNext);
      if (this.#isStopping) this.#held.onEmpty?.();
    }
  }

  /**
   * Claims in a transaction if the exchange that has just ended a job could not, as when a delayed
   * job is due. Never rejects, because an error would be taken for a failure to end that job.
   */
  async claimIfDeclined(token: string): Promise<Claim> {
    if (!this.#exchanger.hasDeclinedClaims || this.#isInterrupted) return LATER;
    try {
      return (await this.run(token, true, (_, claimNext) => claimNext())) ?? LATER;
    } catch (error) {
      this.#report(error);
      return LATER;
    }
  }

  /** The job with this id, if this worker is running it. */
  held(id: string | undefined): HeldJob | undefined {
    return this.#held.get(String(id));
  }

  /** Makes a call about a job, and counts it if this worker is running the job. */
  about<T>(id: string | undefined, call: () => Promise<T>): Promise<T> {
    const job = this.held(id);
    if (job === undefined) return call();
    job.calls += 1;
    return call().finally(() => {
      job.calls -= 1;
    });
  }

  /** Makes a call that may end a running job. `hasEnded` says whether it did. */
  async ending<T>(
    id: string | undefined,
    call: () => Promise<T>,
    hasEnded: (result: T) => boolean = () => true,
  ): Promise<T> {
    const job = this.held(id);
    if (job === undefined) return await call();
    job.calls += 1;
    try {
      const result = await call();
      if (hasEnded(result)) this.#held.delete(job);
      return result;
    } catch (error) {
      if (isLockGone(error)) this.#held.delete(job);
      throw error;
    } finally {
      job.calls -= 1;
    }
  }

  /** Waits until a job may be available. Resolves to `false` after `timeoutMs`. */
  async wait(timeoutMs: number): Promise<boolean> {
    while (this.#isStopping && !this.#isInterrupted) await this.#sleep(undefined);
    const wakes = this.#wakes;
    const waitMs = Math.min(timeoutMs, this.#idleForMs());
    if (waitMs > 0 && !this.#isInterrupted) await this.#sleep(waitMs);
    if (this.#isInterrupted) throw connectionClosed();
    this.#hasTimedOut = waitMs > 0 && wakes === this.#wakes;
    return !this.#hasTimedOut;
  }

  /** Ends waits, and makes new ones fail, until this is called with `false`. */
  interrupt(isInterrupted: boolean): void {
    this.#isInterrupted = isInterrupted || this.#isClosed;
    this.#wake();
  }

  /** Recovers stalled jobs. Also returns those that were recovered since the last call. */
  async checkStalled(): Promise<string[]> {
    this.#recovers = true;
    await this.join();
    await this.#recover();
    return this.#stalls.splice(0);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#forgetEngine?.();
    this.#held.close();
    this.interrupt(true);
    await this.#leave();
  }

  async #leave(): Promise<void> {
    this.#health?.close();
    this.#recoveryTimer?.cancel();
    await this.#recovery;
    await Promise.all([this.#history?.close(), this.#presence?.close()]);
  }

  /** Lets the running jobs finish while the engine closes, and hands back those that take too long. */
  async #stop(timeoutMs: number): Promise<void> {
    const { store, onDrained } = this.#setup;
    this.#isStopping = true;
    this.#wake();
    const drained = new Promise<void>((resolve) => {
      this.#held.onEmpty = () => {
        if (this.#claims === 0 && this.#held.all.length === 0) resolve();
      };
    });
    this.#held.onEmpty?.();
    const drainMs = Math.max(timeoutMs / 2, timeoutMs - RELEASE_TIMEOUT_MS);
    if (!(await settlesWithin(store.clock, drained, drainMs))) {
      // Each job goes before those already returned. One that stays active is recovered as stalled.
      const jobs = this.#held.all.filter(({ isUnknown }) => !isUnknown).reverse();
      await Promise.allSettled(
        jobs.map(({ id, token }) => this.#change(id, (job) => giveBack(job, token))),
      );
    }
    this.#held.close();
    await onDrained();
    await this.#leave();
  }

  get #lockTerms(): LockTerms {
    const { store, options, ttlMs } = this.#setup;
    this.#terms ??= lockTermsOf(store.client, options, ttlMs);
    return this.#terms;
  }

  #hold({ id, data }: Claim & { kind: "job" }, token: string, leftMs: number): void {
    if (this.#presence === undefined || this.#isClosed) return;
    this.#held.add({ id, token, chars: data.text?.length ?? 0, leftMs, calls: 0 });
  }

  #change<T>(id: string, operation: (job: StoredJob) => T): Promise<T> {
    const { store, queue } = this.#setup;
    return store.move(queue, (draft) => operation(new StoredJob(draft, queue, id)));
  }

  /** Lets the lock of a job that BullMQ has dropped, or never got, expire when it would on Redis. */
  async #endGrace(dropped: HeldJob): Promise<void> {
    const { id, token, isUnknown } = dropped;
    const { store, queue } = this.#setup;
    try {
      const active = isUnknown && (await readEntries(store, { prefix: queue.index.active }));
      const ids = active?.map(({ text }) => text) ?? [id];
      await Promise.all(ids.map((one) => this.#change(one, (job) => endGrace(job, token))));
    } catch (error) {
      this.#report(error);
      // The next tick tries again. Otherwise the job, and its scheduler, would wait out the grace.
      const mayRetry = isPassing(error) && !this.#isClosed && !this.#isStopping;
      if (mayRetry && this.held(id) === undefined) this.#held.add(dropped);
    }
  }

  /** The terms of a claim, unless this backend must not claim now. */
  get #claimant() {
    const { options, workerName } = this.#setup;
    const membership = this.#presence?.membership;
    if (this.#isStopping || (workerName !== undefined && membership === undefined))
      return undefined;
    return { options, terms: this.#lockTerms, membership };
  }

  #mayExchange(token: string, ending: Ending | "none"): boolean {
    const hasLock = typeof token === "string" && token !== NO_TOKEN;
    if (!hasLock || this.#setup.options.limiter || !this.#exchanger.isAvailable) return false;
    // The end of a job must not overtake the other calls about it.
    return (
      ending === "none" || (this.held(ending.id)?.calls === 1 && this.#exchanger.isPlain(ending.id))
    );
  }

  #claim(draft: Draft, token: string, now: number): Claim {
    const claimant = this.#claimant;
    if (claimant === undefined || draft.attempt.conflicts > conflictsWithClaimsMax) return LATER;
    const demand = { claims: this.#claims, wakeRevision: this.#wakeRevision };
    const isContested = (this.#presence?.workers ?? 1) > 1 && !this.#exchanger.isStuck;
    const defers = isContested && this.#mayExchange(token, "none");
    return claim(draft, { ...claimant, queue: this.#setup.queue, demand, defers, token, now });
  }

  /** How long the queue is known to have no job for this worker, unless it is woken. */
  #idleForMs(): number {
    if (this.#idle === undefined) return 0;
    const { dueAt } = this.#idle;
    return dueAt === undefined ? Number.POSITIVE_INFINITY : dueAt - Date.now();
  }

  #register(name: string): Presence {
    const { store, queue, options } = this.#setup;
    const scope = scopeOf(store.client);
    if (scope?.stopReason !== undefined) throw scope.stopReason;
    const stop = (_: unknown, timeoutMs = 0): Promise<void> => {
      this.#forgetEngine?.();
      return runningOn(store.client, () => this.#stop(timeoutMs));
    };
    const what = `the BullMQ worker of ${JSON.stringify(listedName(queue.qualifiedName))}`;
    // Programs for BullMQ often have several workers, and no option could silence the warning.
    const isDeliberate = process.env.NODE_ENV !== "development";
    this.#forgetEngine = registerCopy(
      { client: store.client, what, isDeliberate, stop },
      this.#group,
    );
    this.#health = new PartHealth(store.client, "bullmq", listedName(queue.qualifiedName));
    const presence: Presence = new Presence({
      client: store.client,
      prefix: queue.root,
      terms: this.#lockTerms.lease,
      card: cardOf(options),
      onJoined: () => {
        const { lease } = presence.membership ?? {};
        this.#listed = lease && listClient(store, queue, name, lease).catch(this.#report);
        this.#wake();
        this.#recoverSoon();
      },
      onLost: () => this.#wake(),
      onDeparture: () => this.#recoverSoon(),
      onChanges: (changes, revision) => {
        if (changes.some(({ key, after }) => after === undefined && key === queue.wake))
          this.#history?.discard();
        this.#wakeRevision = revision;
        this.#wake();
      },
      health: this.#health,
      onDenied: this.#report,
      onFailure: (error) => {
        this.#health?.stopped(error);
        if (this.#failure === undefined) this.#report(error);
        this.#failure ??= error;
        void presence.close();
        this.#wake();
      },
    });
    this.#presence = presence;
    return presence;
  }

  readonly #report = (error: unknown): void => {
    if (!this.#isClosed && !this.#isStopping) this.#setup.onError(error);
  };

  #recoverSoon(): void {
    if (!this.#recovers || this.#isClosed || this.#isRecoveryQueued) return;
    this.#recover().catch((error: unknown) => {
      this.#report(error);
      if (!isPassing(error) || this.#isClosed) return;
      this.#recoveryTimer?.cancel();
      this.#recoveryTimer = this.#setup.store.clock.setTimer(failureDelayMs, () =>
        this.#recoverSoon(),
      );
    });
  }

  /** Runs one recovery after the other. */
  #recover(): Promise<void> {
    const { store, queue, options } = this.#setup;
    this.#isRecoveryQueued = true;
    const recovery = this.#recovery.then(async () => {
      this.#isRecoveryQueued = false;
      if (this.#isClosed || this.#isStopping) return;
      const isAlive = (worker: string) => this.#presence?.has(worker) ?? false;
      const stallsMax = options.maxStalledCount ?? 1;
      const runs = await recoverStalled(store, queue, { stallsMax, isAlive });
      for (const run of runs) this.reports.stalled(run);
      const ids = runs.map(({ id }) => id);
      this.#stalls = this.#stalls.concat(ids).slice(-unreportedStallsMax);
    });
    this.#recovery = Promise.allSettled([recovery]);
    return recovery;
  }

  #wake(): void {
    this.#wakes += 1;
    this.#idle = undefined;
    for (const end of this.#sleepers) end();
  }

  /** Waits for the next wake-up. With a limit, it keeps the process alive meanwhile. */
  #sleep(ms: number | undefined): Promise<void> {
    const { clock } = this.#setup.store;
    return new Promise((resolve) => {
      const end = (): void => {
        this.#sleepers.delete(end);
        for (const timer of timers) timer?.cancel();
        resolve();
      };
      const timers = ms === undefined ? [] : [clock.setTimer(ms, end), clock.keepProcess?.()];
      this.#sleepers.add(end);
    });
  }
}
