import { BusyMap } from "../../base/busy-map.ts";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import type { Timer } from "../../base/ports/clock.ts";
import { RELEASE_TIMEOUT_MS } from "../../client/api/kv/release.ts";
import type { RecordChange } from "../../coordination/follow/prefix-follower.ts";
import { atDate } from "../../coordination/internal/date-alarm.ts";
import { PartHealth } from "../../coordination/internal/part-health.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { registerCopy } from "../../coordination/internal/running-copies.ts";
import { settlesWithin } from "../../coordination/internal/waiting.ts";
import { type Check, checked } from "../../coordination/map/codec.ts";
import { checkLeaseTtl } from "../../coordination/ownership/shared-lease-pool.ts";
import { internalsOf, scopeOf } from "../../coordination/recipe-ports.ts";
import { checkClose } from "../api/argument-checks.ts";
import type { JobAttempt } from "../api/handler-types.ts";
import { jobContexts } from "../api/trace-context.ts";
import type { Worker, WorkerStats, WorkOptions } from "../api/worker-types.ts";
import { type Membership, Presence } from "../core/presence.ts";
import { HistoryRecorder, type RunEnd } from "../history/history-recorder.ts";
import { historySourceOf } from "../store/history-source.ts";
import { type ActiveEntry, parse } from "../store/job-record.ts";
import { stepsMaxOf } from "../store/queue-config.ts";
import type { QueueStore } from "../store/queue-store.ts";
import { isUndoing } from "../store/undoing.ts";
import { Chore } from "./chore.ts";
import { Claimer } from "./claimer.ts";
import { type Claim, countSharable, resultSizeOf } from "./claims.ts";
import { ClockLead } from "./clock-lead.ts";
import type { Expired } from "./due-deadlines.ts";
import {
  type Ending,
  type EndingHooks,
  endAttempt,
  type FirstTry,
  unrecorded,
} from "./end-attempt.ts";
import { GroupPermits } from "./group-permits.ts";
import type { Handlers } from "./handlers.ts";
import { Intake, isRefused } from "./intake.ts";
import { type Crash, Maintenance } from "./maintenance.ts";
import { OldWorkers } from "./old-workers.ts";
import { ParentAccess } from "./parent-access.ts";
import { type PausedRun, PauseMonitor } from "./pause-monitor.ts";
import { ReservePolicy } from "./reserve-policy.ts";
import { type AttemptHost, attemptOf, RunningJob } from "./running-job.ts";
import { SharedEnds } from "./shared-ends.ts";
import type { Notices } from "./steps/attempt-port.ts";
import { JournalCache } from "./steps/journal-cache.ts";
import { SharedWrites } from "./steps/shared-writes.ts";
import { SuspectRamp } from "./suspect-ramp.ts";
import { Turns } from "./turns.ts";
import { WorkerReports } from "./worker-reports.ts";

interface WorkerSetup<Data> {
  readonly options: WorkOptions<Data>;
  readonly handlers: Handlers<Data>;
  /** The function or file name that the program gave. */
  readonly given?: unknown;
  readonly check: Check<Data> | undefined;
}

const closeTimeoutMs = 30_000;
/** Results of up to this size are never blamed for the refusal of an exchange. */
const smallResultMax = 2_048;
/** This many jobs give up their slots while their outcomes wait for free space. */
const waitingForRoomMax = 100;
/** A job whose group permit the store has refused to decide tries again after this long. */
const permitRetryMs = 1_000;

/** Fills a worker's slots with jobs, runs them, and records how they ended. */
export class QueueWorker<Data> implements Worker {
  readonly closed: Promise<unknown>;
  readonly #store: QueueStore;
  readonly #setup: WorkerSetup<Data>;
  readonly #host: AttemptHost<Data>;
  readonly #presence: Presence;
  readonly #claimer: Claimer;
  readonly #reserve: ReservePolicy;
  readonly #suspects: SuspectRamp;
  readonly #maintenance: Maintenance;
  readonly #reports: WorkerReports<Data>;
  readonly #health: PartHealth;
  readonly #history: HistoryRecorder;
  readonly #intake: Intake;
  readonly #turns: Turns;
  readonly #exchanges: Chore;
  readonly #sharedEnds: SharedEnds<Data>;
  readonly #groupPermits: GroupPermits;
  readonly #cancellations: Chore;
  readonly #pauses: PauseMonitor;
  readonly #parents: ParentAccess;
  readonly #oldWorkers: OldWorkers;
  readonly #stats = { claimed: 0, lostClaims: 0, completed: 0, failed: 0 };
  /** The jobs that take up a slot: from their claim until their outcome is recorded. */
  readonly #jobs = new BusyMap<RunningJob<Data>, RunningJob<Data>>();
  /** The jobs whose outcome is waiting for free space, which other jobs may create. */
  readonly #waitingForRoom = new Set<RunningJob<Data>>();
  /** The jobs whose outcome the next exchange records. */
  #ended: RunningJob<Data>[] = [];
  readonly #cleanups: (() => void)[] = [];
  /** Ends a pause that a handler has asked for. */
  #resumption: Timer | undefined;
  #forgetCopy: (() => void) | undefined;
  /** A larger result is stored in a transaction of its own. A refusal lowers this. */
  #sharedResultMax = Number.POSITIVE_INFINITY;
  #isExchanging = false;
  #isTurnDeferred = false;
  /** Whether a closing worker still cares for jobs that may have been claimed without its hearing. */
  #mindsDoubt = true;
  #state: "running" | "draining" | "releasing" | "closed" = "running";
  /** The error for which the worker is draining, if it was not closed. */
  #breakage: unknown;
  #onDrained!: (error?: unknown) => void;

  constructor(store: QueueStore, setup: WorkerSetup<Data>) {
    const { client, clock } = store;
    const { options } = setup;
    const ttlMs = checkLeaseTtl(options.ttlMs ?? undefined);
    const scope = scopeOf(client);
    if (scope?.stopReason !== undefined) throw scope.stopReason;
    this.#store = store;
    this.#setup = setup;
    this.#reports = new WorkerReports(store, options);
    this.#health = new PartHealth(client, "jobs", store.name);
    this.#history = new HistoryRecorder(historySourceOf(store), (error) =>
      this.#reports.trouble("its history cannot be stored", error),
    );
    this.#reserve = new ReservePolicy(store, (id) =>
      this.#jobs.values().some(({ claim }) => claim.job.id === id),
    );
    this.#suspects = new SuspectRamp(clock, () => {
      this.#claimer.reset();
      this.#turnSoon();
    });
    this.#claimer = new Claimer(store, {
      reserve: this.#reserve,
      suspects: this.#suspects,
    });
    const onError = (error: unknown): void => this.#onTrouble(error);
    this.#pauses = new PauseMonitor({
      store,
      worker: () => this.#presence.membership?.id,
      isRunning: (run) => this.#isRunning(run),
      onError,
    });
    this.#parents = new ParentAccess(store, onError);
    this.#oldWorkers = new OldWorkers(store.name, this.#health, (error) =>
      this.#reports.outage("a queue has a worker of an old release", error),
    );
    this.#host = this.#newHost();
    setup.handlers.attach?.({
      ...this.#host,
      health: this.#health,
      onRoom: () => this.#turnSoon(),
      onBroken: (error) => this.#onBroken(error),
    });
    this.#exchanges = new Chore(clock, () => this.#exchange(), onError);
    this.#sharedEnds = this.#newSharedEnds();
    this.#groupPermits = new GroupPermits(store, this.#host.sharedWrites);
    this.#cancellations = new Chore(clock, () => this.#abortCanceled(), onError);
    this.#presence = this.#newPresence(ttlMs);
    this.#intake = this.#newIntake();
    this.#turns = new Turns({
      clock,
      place: this.#presence,
      isInCluster: () => scope?.clusterState?.() === "led",
      onTurn: () => this.#intake.request(),
    });
    this.#maintenance = this.#newMaintenance();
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
    this.#health.close();
    this.#drain(options?.timeoutMs ?? closeTimeoutMs);
    await this.closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #newPresence(ttlMs: number): Presence {
    const { options, handlers } = this.#setup;
    return new Presence({
      client: this.#store.client,
      prefix: this.#store.keys.prefix,
      terms: { ttlMs, outlastsBlocks: (options.ttlMs ?? undefined) === undefined },
      card: { slots: handlers.slots, readsJournals: true, undoes: true },
      health: this.#health,
      onJoined: () => this.#catchUp(),
      onDeparture: () => this.#catchUp(),
      onLost: (membership) => this.#onLost(membership),
      onChanges: (changes, revision) => this.#onChanges(changes, revision),
      onDenied: (error) => this.#onTrouble(error),
      onFailure: (error) => this.#fail(error),
    });
  }

  #newIntake(): Intake {
    return new Intake({
      store: this.#store,
      presence: this.#presence,
      claimer: this.#claimer,
      running: this.#jobs,
      wanted: () => {
        const willExchange = this.#ended.length > 0 || this.#sharedEnds.isHolding;
        return this.#isExchanging || willExchange ? 0 : this.#wanted(0);
      },
      onClaims: (claims, lost) => this.#onClaims(claims, lost),
      onHeldBack: (refusal) => this.#reports.lackOfSpace("the start", refusal),
      onSettled: () => this.#checkDrained(),
      onError: (error) => this.#onTrouble(error),
    });
  }

  #newSharedEnds(): SharedEnds<Data> {
    return new SharedEnds({
      store: this.#store,
      basis: () => this.#claimer.basis,
      batch: () => this.#intake.batch,
      onPending: () => this.#turnSoon(),
      onRecorded: (job, ending, unread) => {
        if (ending === "recorded" && unread > 0)
          this.#reports.unreadMessages(job.claim.job.id, unread);
        this.#onCommitted(job, ending);
      },
      onGroupsChanged: () => this.#maintenance.onGroupsChanged(),
      onRefused: (job, mayBeRecorded) => void this.#endAlone(job, { mayBeRecorded }),
      onError: (error) => this.#onTrouble(error),
    });
  }

  #newMaintenance(): Maintenance {
    const { onFailed } = this.#setup.options;
    const inContext = <T>({ job }: Expired, work: () => T) =>
      this.#host.contexts(job.record.trace, work);
    return new Maintenance({
      store: this.#store,
      lead: this.#host.lead,
      rank: () => this.#presence.rank,
      isLive: (key) => this.#presence.records.has(key),
      config: () => this.#claimer.config,
      onCrashed: (crash) => this.#onCrashed(crash),
      onFailed: onFailed
        ? (tx, one) => inContext(one, () => onFailed(tx, this.#attemptOf(one), one.error))
        : undefined,
      onExpired: (one) => {
        if (one.job.record.undo === undefined) this.#history.ended("failed", one.job.id);
        void inContext(one, () => this.#reports.failure(one.error, this.#attemptOf(one), true));
      },
      onDroppedHook: (id, error) => this.#reports.droppedHook(id, error),
      onScheduled: (trouble) => this.#reports.scheduleTrouble(trouble),
      onError: (error) => this.#onTrouble(error),
    });
  }

  #attemptOf({ job, data: stored }: Expired): JobAttempt<Data> {
    const data = (stored && parse(stored)) as Data;
    try {
      return attemptOf(job, checked(this.#setup.check, data));
    } catch {
      // The hooks also get the data as it is stored if it has failed a job's attempt.
      return attemptOf(job, data);
    }
  }

  #newHost(): AttemptHost<Data> {
    const { stepDefaults, checkReplay, errors } = this.#setup.options;
    return {
      store: this.#store,
      sharedWrites: new SharedWrites(this.#store, this.#claimer.support),
      reserve: this.#reserve,
      reports: this.#reports,
      settings: { stepDefaults, checkReplay, errors },
      journals: new JournalCache(this.#store.clock),
      stepsMax: () => stepsMaxOf(this.#claimer.config),
      check: this.#setup.check,
      contexts: jobContexts(),
      pauses: this.#pauses,
      lead: new ClockLead(this.#store),
      notices: { isClosing: false, isCanceling: false },
      onStarted: (group, id) => {
        if (this.#claimer.config.groupConcurrency > 1) this.#sharedEnds.onStarted(group, id);
      },
      onEnded: (job) => this.#onEnded(job),
      onStepFailed: (job, failure) => {
        this.#history.ended("step_retried", job.claim.job.id);
        job.inContext(() => this.#reports.stepFailure(job.attempt, failure));
      },
      onStepRecovered: (job, attempt) => this.#history.recovered(job.claim.job.id, attempt),
      onFull: (job, error) => this.#onFull(job, error),
    };
  }

  #announce(notice: keyof Notices, value: boolean): void {
    if (this.#host.notices[notice] === value) return;
    this.#host.notices = { ...this.#host.notices, [notice]: value };
    for (const job of this.#jobs.values()) job.onNotice?.();
  }

  #isRunning({ id, token }: PausedRun): boolean {
    return this.#jobs.values().some((one) => one.token === token && one.claim.job.id === id);
  }

  #tieToEngine(): void {
    const { client, clock } = this.#store;
    const scope = scopeOf(client);
    const kept = clock.keepProcess?.();
    scope?.enter();
    const stop = (timeoutMs: number): Promise<unknown> => {
      this.#health.close();
      // Leave part of the time for handing back the jobs that are still running.
      this.#drain(Math.max(timeoutMs / 2, timeoutMs - RELEASE_TIMEOUT_MS));
      return this.closed;
    };
    const { options, given } = this.#setup;
    this.#forgetCopy = registerCopy({
      client,
      what: `the worker of queue ${JSON.stringify(this.#store.name)}`,
      replace: options.replace ?? false,
      isDeliberate: options.replace === false,
      handler: given,
      stop: (_, timeoutMs = closeTimeoutMs) => stop(timeoutMs),
    });
    // A worker that is draining is no longer a copy, but must still keep the engine's deadline.
    const forgetStop = scope?.onStop((_, timeoutMs) => void stop(timeoutMs));
    const forgetClose = internalsOf(client).onClose?.(() => {
      this.#health.close();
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
    this.#pauses.catchUp(this.#maintenance.turnMs);
    this.#claimer.reset();
    this.#intake.request();
  }

  #onChanges(changes: readonly RecordChange[], revision: number): void {
    const { keys } = this.#store;
    let wakeRevision = 0;
    let ticket = revision;
    for (const { key, after } of changes) {
      if (key === keys.config) {
        this.#claimer.setConfig(after?.value, after?.modRevision ?? 0);
        this.#maintenance.trimmer.requestSoon();
        this.#resumeInTime();
      } else if (key === keys.cancel) this.#cancellations.request();
      else if (key === keys.wake && after === undefined) this.#history.discard();
      else if (key.startsWith(keys.workers)) this.#oldWorkers.onCard(key, after?.value);
      else this.#maintenance.onSignal(key);
      if (key === keys.wake) ticket = after?.version ?? ticket;
      const isOwn = key !== keys.wake && key === this.#presence.membership?.key;
      if (isOwn) this.#claimer.reset();
      // A deleted key is an expired permit, or a worker that has left.
      if (key === keys.wake || key === keys.config || isOwn || after === undefined) {
        wakeRevision = Math.max(wakeRevision, after?.modRevision ?? revision);
      }
    }
    if (wakeRevision === 0) return;
    if (this.#presence.workers > 1) this.#turns.onWake(ticket, this.#claimer.isDry);
    this.#claimer.wake(wakeRevision);
    this.#intake.request();
  }

  #resumeInTime(): void {
    const { pausedUntil } = this.#claimer.config;
    this.#resumption?.cancel();
    if (pausedUntil === undefined || this.#state !== "running") return;
    this.#resumption = atDate(this.#store.clock, pausedUntil, () => {
      this.#claimer.reset();
      this.#intake.request();
    });
  }

  /** Returns how many jobs to claim while `ending` jobs end. */
  #wanted(ending: number): number {
    if (this.#state !== "running" || this.#claimer.isPaused) return 0;
    if (!this.#oldWorkers.mayClaim(this.#presence)) return 0;
    const { handlers } = this.#setup;
    const waiting = Math.min(waitingForRoomMax, this.#waitingForRoom.size);
    const running = this.#jobs.size;
    let free = Math.max(0, handlers.slots - running + waiting + ending);
    if (this.#presence.workers > 1) {
      const [turns, limit] = [this.#turns, this.#claimer.config.concurrency];
      const share =
        ending > 0 ? turns.mayReplace(limit, running, ending) : turns.mayClaim(limit, running);
      free = Math.min(free, share);
    }
    return handlers.room === undefined ? free : Math.min(free, handlers.room());
  }

  /** Records the attempts that have ended, and claims jobs for their slots in the same request. */
  async #exchange(): Promise<void> {
    const [claimer, intake] = [this.#claimer, this.#intake];
    const { ending: others = [], wakes = false } = this.#sharedEnds.flush() ?? {};
    const { membership } = this.#presence;
    if (membership === undefined) return;
    const ended = this.#ended.splice(0, countSharable(this.#ended, intake.batch));
    if (ended.length === 0 && !wakes && (others.length === 0 || claimer.isDry))
      return intake.request();
    // Only one claim is in flight at a time.
    const mayClaim = !intake.isAsking && !intake.isInDoubt && !claimer.needsTxn;
    const count = mayClaim ? Math.min(intake.batch, this.#wanted(ended.length + others.length)) : 0;
    if (ended.length + count === 0) return intake.request();
    this.#isExchanging = true;
    try {
      const traded = await claimer.exchange(membership, { ended, others }, count);
      if (ended.length + others.length > 0)
        this.#maintenance.trimmer.onExchanged(traded.isTrimBehind);
      for (let at = 0; at < ended.length; at++) {
        if (traded.recorded[at]) this.#onRecorded(ended[at]!, "recorded", traded.sentAt);
        else void this.#endAlone(ended[at]!);
      }
      intake.take(membership, traded);
    } catch (error) {
      this.#onExchangeFailed(error, membership, ended);
    } finally {
      this.#isExchanging = false;
      this.#turns.onExchanged();
      this.#turnSoon();
      this.#checkDrained();
    }
  }

  #onExchangeFailed(
    error: unknown,
    membership: Membership,
    ended: readonly RunningJob<Data>[],
  ): void {
    const { lost } = membership.lease;
    if (isRefused(error) && !lost.aborted) {
      // The store may be configured for smaller values.
      const largest = Math.max(...ended.map(resultSizeOf));
      const isAboutResults = largest > smallResultMax && isEngineError(error, "INVALID_REQUEST");
      if (isAboutResults) this.#sharedResultMax = Math.max(smallResultMax, largest / 2);
      const fallsBack = isAboutResults || this.#intake.fallsBack(error);
      for (const job of ended) void this.#endAlone(job);
      if (fallsBack) return;
      throw error;
    }
    for (const job of ended) this.#onRecorded(job, "unknown");
    if (lost.aborted) return;
    // The attempts may still be active. Ending the worker's lease frees their jobs.
    this.#presence.abandon(membership, "the store did not confirm the end of a job");
    throw error;
  }

  #onClaims(claims: readonly Claim[], lost: number): void {
    this.#stats.claimed += claims.length;
    this.#stats.lostClaims += lost;
    for (const claim of claims) {
      const { since } = claim;
      const { startedAt } = claim.job.claim.entry;
      // A waiting exchange counts its time from before any jump of the date.
      if (since !== undefined)
        this.#history.started(since, since > startedAt ? undefined : startedAt);
      this.#start(claim);
    }
  }

  /** Takes the next turn once the handlers that end in this iteration have ended. */
  #turnSoon(): void {
    if (this.#isTurnDeferred) return;
    this.#isTurnDeferred = true;
    const { clock } = this.#store;
    const turn = (): void => {
      this.#isTurnDeferred = false;
      this.#exchanges.request();
    };
    if (clock.soon === undefined) clock.defer(turn);
    else clock.soon(turn);
  }

  #start(claim: Claim): void {
    const { parent, group } = claim.job.record;
    // Its lease has ended meanwhile, so the job will be recovered.
    if (this.#presence.membership !== claim.membership) return;
    const job = new RunningJob(claim, this.#host);
    this.#jobs.set(job, job);
    if (claim.isSuspect) {
      if (!this.#suspects.admit(job, claim.job.record)) return job.skip();
      // Other jobs may be waiting behind more suspects than an exchange looks past.
      this.#claimer.useTxnOnce();
    }
    const needsPermit = group !== undefined && this.#claimer.config.groupRate !== undefined;
    if (needsPermit || (parent && this.#parents.needsCheck(parent.queue)))
      void this.#runIfAllowed(job);
    else this.#run(job);
  }

  async #runIfAllowed(job: RunningJob<Data>): Promise<void> {
    const { claim } = job;
    const { parent, group } = claim.job.record;
    const { config, revision } = this.#claimer.basis;
    if (parent && this.#parents.needsCheck(parent.queue)) {
      const denial = await this.#parents.denial(parent.queue);
      if (denial !== undefined) this.#onBroken(denial);
      if (denial !== undefined) return job.skip();
    }
    if (group !== undefined && config.groupRate !== undefined) {
      const permit = await this.#groupPermits
        .take(claim, config.groupRate, revision)
        .catch((error) => {
          if (!claim.membership.lease.lost.aborted) this.#onTrouble(error);
          return this.#store.now() + permitRetryMs;
        });
      if (typeof permit === "number") return job.skip(permit);
      job.groupPermit = permit;
      claim.permit?.onDelayed?.(this.#store.clock.nowMs());
    }
    if (job.signal.aborted || this.#state === "closed") job.skip();
    else this.#run(job);
  }

  #run(job: RunningJob<Data>): void {
    const { claim } = job;
    if (this.#state === "releasing" || this.#isLate(claim.permit) || this.#isLate(job.groupPermit))
      return job.skip();
    // The watch may have reported a cancellation before the claim's response arrived.
    const cancel = this.#presence.records.get(this.#store.keys.cancel);
    if (cancel !== undefined && cancel.modRevision > claim.job.claim.token)
      this.#cancellations.request();
    void job.run(this.#setup.handlers);
  }

  #isLate(permit: Claim["permit"]): boolean {
    return permit !== undefined && this.#store.clock.nowMs() > permit.startByMs;
  }

  #onCrashed({ job, error, data, isFinal, isRecorded }: Crash): void {
    const { membership } = this.#presence;
    if (isRecorded) {
      this.#history.ended(isFinal ? "failed" : "retried", job.id);
      void this.#reports.failure(error, attemptOf(job, (data && parse(data)) as Data), isFinal);
    } else if (membership !== undefined && this.#state !== "closed") {
      if (this.#isRunning({ id: job.id, token: job.claim.token })) return;
      // The attempt ends like one of this worker's own.
      const claim = { job, data, membership, isSuspect: false, permit: undefined };
      const adopted = new RunningJob(claim, this.#host);
      this.#jobs.set(adopted, adopted);
      adopted.crash(error);
    }
  }

  #onFull(job: RunningJob<Data>, error: unknown): void {
    if (!this.#jobs.has(job)) return;
    this.#reports.lackOfSpace(job.isOver ? "the end" : "a step", error);
    // A handler that will continue keeps its slot.
    if (!job.isOver) return;
    this.#waitingForRoom.add(job);
    this.#turnSoon();
  }

  #onEnded(job: RunningJob<Data>): void {
    const { kind } = job.outcome!;
    const mayShare =
      this.#claimer.support.isAvailable &&
      !job.claim.membership.lease.lostCheaply.aborted &&
      resultSizeOf(job) <= this.#sharedResultMax;
    if (!mayShare || kind === "parked") return void this.#endAlone(job);
    const hasHook =
      kind === "completed"
        ? job.writes.length > 0
        : Boolean(this.#setup.options.onFailed) && job.mayFailFinally;
    if (hasHook) return void this.#endAlone(job, { shortcut: this.#sharedEnds.shortcutFor([job]) });
    if (!job.endsPlainly) {
      if (this.#state === "closed") void this.#endAlone(job);
      else this.#sharedEnds.add(job);
      return;
    }
    this.#ended.push(job);
    this.#turnSoon();
  }

  async #endAlone(job: RunningJob<Data>, first: FirstTry = {}): Promise<void> {
    let ending: Ending = "lost";
    const hooks: EndingHooks<Data> = {
      onFailed: this.#setup.options.onFailed,
      onDroppedHook: (id, error) => this.#reports.droppedHook(id, error),
      onUnread: (id, count) => this.#reports.unreadMessages(id, count),
    };
    try {
      ending = await endAttempt(this.#store, job, hooks, first);
    } catch (error) {
      this.#presence.abandon(job.claim.membership, "the store refused to end a job");
      this.#onTrouble(error);
    }
    this.#onCommitted(job, ending);
    this.#turnSoon();
  }

  /** Notes the end of an attempt in a transaction. */
  #onCommitted(job: RunningJob<Data>, ending: Ending): void {
    if (ending === "recorded") this.#maintenance.trimmer.onFinished(1);
    if (job.claim.job.record.group !== undefined) this.#maintenance.onGroupsChanged();
    this.#onRecorded(job, ending);
  }

  #onRecorded(job: RunningJob<Data>, ending: Ending, at?: number): void {
    const wasRunning = this.#jobs.delete(job);
    invariant(wasRunning, `the attempt at job ${job.claim.job.id} has ended twice`);
    this.#waitingForRoom.delete(job);
    this.#setup.handlers.release?.(job);
    if (job.claim.isSuspect) this.#suspects.onEnded(job);
    const outcome = job.outcome!;
    if (outcome.kind === "parked") this.#pauses.onPaused(outcome.pause.unconfirmedMs);
    else if (job.isResumed) this.#host.journals.forget(job.claim.job.id);
    const hasRun = outcome.kind !== "released" && outcome.kind !== "throttled";
    if (ending === "recorded" && hasRun) {
      const startedAt = Math.max(job.claim.job.claim.entry.startedAt, job.claim.since ?? 0);
      const endedAt = at ?? this.#store.now();
      const ranMs = outcome.kind === "crashed" ? undefined : endedAt - startedAt;
      this.#history.ended(runEndOf(job), job.claim.job.id, ranMs, endedAt);
    }
    if (outcome.kind === "crashed") {
      // Otherwise another worker has recovered the job, or will.
      if (ending === "recorded") void this.#reports.failure(job.error, job.attempt, true);
    } else if (ending === "recorded" && outcome.kind === "completed") {
      this.#stats.completed += 1;
      if (outcome.isDropped) this.#reports.droppedResult(job.claim.job.id);
    } else if (ending === "recorded" && outcome.kind === "failed") {
      this.#stats.failed += 1;
      void job.inContext(() =>
        this.#reports.failure(job.error, job.attempt, job.usesLastAttempt, outcome.error),
      );
    } else if ((ending === "lost" || ending === "unknown") && hasRun) {
      this.#stats.failed += 1;
      void this.#reports.failure(unrecorded(ending, job.claim.job.id), job.attempt, false);
    }
    if (job.output?.hasDropped) this.#history.droppedOutput(job.claim.job.id);
    if (job.span !== undefined) job.endSpan(ending);
    this.#checkDrained();
  }

  #onLost(membership: Membership): void {
    this.#intake.withdraw();
    for (const job of this.#jobs.values()) {
      if (job.claim.membership === membership) job.stop(() => unrecorded("lost", job.claim.job.id));
    }
    for (const job of this.#ended.splice(0)) this.#onRecorded(job, "lost");
    this.#sharedEnds.abandon();
  }

  async #abortCanceled(): Promise<void> {
    const jobs = this.#jobs.values();
    if (jobs.length === 0) return;
    const actives = await this.#store.values(
      jobs.map(({ claim }) => this.#store.keys.active(claim.job.id)),
    );
    for (const [at, job] of jobs.entries()) {
      const active = actives[at];
      if (active !== undefined) job.onClaimRead(parse<ActiveEntry>(active));
    }
  }

  #onTrouble(error: unknown): void {
    if (isEngineError(error, "CLOSED")) this.#fail(error);
    else if (!isPassing(error) || isEngineError(error, "DISK_FULL")) {
      this.#reports.trouble("a worker's request failed and will be retried", error);
    }
  }

  /** Jobs that are running already may finish. */
  #onBroken(error: unknown): void {
    if (this.#state === "closed" || this.#breakage !== undefined) return;
    this.#breakage = error;
    this.#health.stopped(error);
    this.#reports.outage("a worker has stopped", error);
    if (this.#state === "running") this.#drain(closeTimeoutMs);
  }

  #drain(timeoutMs: number): void {
    if (this.#state === "closed") return;
    if (this.#state === "running") this.#state = "draining";
    this.#forgetCopy?.();
    this.#intake.withdraw();
    this.#setup.handlers.onDrain?.();
    this.#announce("isClosing", true);
    // If the store does not respond, such jobs are recovered when the lease ends.
    this.#after(RELEASE_TIMEOUT_MS, () => {
      this.#mindsDoubt = false;
      this.#checkDrained();
    });
    this.#after(timeoutMs, () => {
      if (this.#state === "closed") return;
      this.#state = "releasing";
      for (const job of this.#jobs.values()) job.release(closedReason);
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
    if (this.#state === "running" || this.#jobs.size > 0 || this.#isExchanging) return;
    const { isAsking, isInDoubt } = this.#intake;
    if (!isAsking && !(isInDoubt && this.#mindsDoubt)) this.#stop();
  }

  #fail(error: unknown): void {
    if (this.#state === "closed") return;
    if (!isEngineError(error, "CLOSED")) this.#reports.outage("a worker has stopped", error);
    this.#health.stopped(error);
    this.#stop(error);
  }

  #stop(error = this.#breakage): void {
    this.#state = "closed";
    this.#forgetCopy?.();
    this.#exchanges.stop();
    this.#sharedEnds.stop();
    this.#intake.stop();
    this.#cancellations.stop();
    this.#onDrained(error);
  }

  async #shutDown(error: unknown): Promise<unknown> {
    if (error === undefined && this.#jobs.size === 0 && this.#presence.membership !== undefined) {
      const finished = this.#maintenance.finish().catch((cause: unknown) => this.#onTrouble(cause));
      await settlesWithin(this.#store.clock, finished, RELEASE_TIMEOUT_MS / 3);
    }
    this.#maintenance.stop();
    this.#pauses.stop();
    this.#host.journals.clear();
    this.#suspects.stop();
    this.#turns.stop();
    this.#resumption?.cancel();
    await Promise.all([this.#history.close(), this.#presence.close()]);
    await this.#setup.handlers.close?.();
    for (const cleanup of this.#cleanups) cleanup();
    return error;
  }
}

function runEndOf<Data>(job: RunningJob<Data>): RunEnd {
  const outcome = job.outcome!;
  if (outcome.kind === "completed") return "completed";
  if (outcome.kind === "failed" || outcome.kind === "crashed")
    return job.usesLastAttempt && !isUndoing(job.claim.job.record) ? "failed" : "retried";
  const waits = outcome.kind === "parked" ? outcome.pause.waits : [];
  if (waits.length === 0 || waits.some(({ kind }) => kind === "backoff")) return "undecided";
  return job.claim.job.record.startedAt === undefined ? "paused" : "pausedAgain";
}

function closedReason(): EngineError {
  return new EngineError("CLOSED", "the worker was closed before the job finished");
}
