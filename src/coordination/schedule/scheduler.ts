import { EngineError, isEngineError } from "../../base/errors.ts";
import type { Timer } from "../../base/ports/clock.ts";
import type { Backoff } from "../../base/timing/backoff.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import { towardDate } from "../internal/date-alarm.ts";
import { LazySignal } from "../internal/lazy-signal.ts";
import type { PartHealth } from "../internal/part-health.ts";
import { isAccessError, isPassing } from "../internal/passing-errors.ts";
import { retryBackoff } from "../internal/retry-backoff.ts";
import { registerCopy } from "../internal/running-copies.ts";
import type { SharedLeasePool } from "../ownership/shared-lease-pool.ts";
import { dateMsOf, internalsOf, type RecipePorts, runningOn, scopeOf } from "../recipe-ports.ts";
import type { CronTimes } from "./cron-times.ts";
import { type Decision, decide, nextOpen } from "./decide.ts";
import { type Claim, RunKeys } from "./run-keys.ts";
import type { RunReports } from "./run-reports.ts";
import { openRequest, type StoredRequest } from "./run-request.ts";
import { withRun } from "./run-times.ts";
import { withOutcome } from "./run-totals.ts";
import { runWork } from "./run-work.ts";
import { type FollowedSchedule, followersOf } from "./schedule-followers.ts";
import { decodeRecord, type ScheduleRecord, type ScheduleState } from "./schedule-record.ts";
import type { ScheduledRun } from "./scheduled-run.ts";

/** A schedule that this process takes part in. */
export interface Schedule extends AsyncDisposable {
  /** The next scheduled time according to this process's clock, or `undefined` if there is none. */
  readonly next: Date | undefined;
  /** Aborts when the schedule is closed or stopped by a cluster error. */
  readonly ended: AbortSignal;
  /** Stops starting runs, aborts this process's run and waits for it to end. Never rejects. */
  close(): Promise<void>;
}

export interface SchedulerSetup {
  readonly ports: RecipePorts;
  readonly ownerships: SharedLeasePool;
  readonly prefix: string;
  readonly what: string;
  readonly times: CronTimes;
  /** The time zone and cron expression, as one string. */
  readonly plan: string;
  readonly missed: "run" | "skip";
  readonly graceMs: number;
  readonly timeoutMs: number;
  readonly work: (run: ScheduledRun) => Promise<unknown> | unknown;
  readonly reports: RunReports;
  readonly health: PartHealth;
  readonly signal: AbortSignal | undefined;
  readonly replace: boolean;
}

type RegularRun = Extract<Decision, { kind: "run" }>;

/** A write that this process has decided on. */
type Action =
  | Exclude<Decision, { kind: "wait" }>
  | { readonly kind: "manual"; readonly request: StoredRequest };

/** How often to recheck the wall clock, in case it is adjusted. */
const pollMsMax = 30_000;

/**
 * Follows a schedule's keys and carries out the decisions of `decide`. A process may have thousands
 * of idle schedules, so a scheduler keeps no `AbortController` between its runs.
 */
export class Scheduler implements Schedule {
  /** All schedules share these methods, whereas each would have its own closures. */
  static readonly #Followed = class implements FollowedSchedule {
    readonly client: FollowedSchedule["client"];
    readonly prefix: string;
    readonly #scheduler: Scheduler;

    constructor(scheduler: Scheduler) {
      this.client = scheduler.#setup.ports.client;
      this.prefix = scheduler.#setup.prefix;
      this.#scheduler = scheduler;
    }

    onChange(): void {
      this.#scheduler.#abortIfRunIsGone();
      if (this.#scheduler.#backoff === undefined) this.#scheduler.#wake?.();
    }

    outlasts(error: unknown): boolean {
      return this.#scheduler.#outlasts("watching", error);
    }

    onLive(): void {
      this.#scheduler.#setup.health.recovered("watching");
    }

    onFailure(error: unknown): void {
      this.#scheduler.#fail(error);
    }

    onNoWatch(error: EngineError): void {
      this.#scheduler.#setup.reports.failed("watching (runs may start late)", error);
    }
  };

  readonly #setup: SchedulerSetup;
  readonly #followed: FollowedSchedule;
  readonly #ended = new LazySignal();
  readonly #keys: RunKeys;
  readonly #done: Promise<void>;
  readonly #forgetCopy: () => void;
  readonly #forgetClient: (() => void) | undefined;
  #isEnded = false;
  /** Whether it has ever got as far as running, or waiting for its time. */
  #hasWorked = false;
  /** Aborts the writes and the run in progress. */
  #acting: AbortController | undefined;
  #timer: Timer | undefined;
  /** Ends the current wait. */
  #wake: (() => void) | undefined;
  /** The run in progress, which ends if its key is deleted. */
  #running: { readonly token: number; readonly over: AbortController } | undefined;
  /** Set while writes fail. Changes of the keys do not shorten its delays. */
  #backoff: Backoff | undefined;
  /** The latest record and when this process first saw it. */
  #seen: { readonly record: ScheduleRecord; readonly sinceMs: number } | undefined;
  /** Whether this process has written its expression and time zone to the record. */
  #isPlanned = false;
  /** The latest occurrence that this process skipped. */
  #skippedMs = Number.NEGATIVE_INFINITY;
  readonly #onAbort = (): void => void this.close();

  constructor(setup: SchedulerSetup) {
    const { ports, signal } = setup;
    const { client } = ports;
    signal?.throwIfAborted();
    this.#setup = setup;
    this.#keys = new RunKeys(setup);
    this.#followed = new Scheduler.#Followed(this);
    followersOf(client).add(this.#followed);
    signal?.addEventListener("abort", this.#onAbort, { once: true });
    // The shared watch belongs to another client, so it does not end with this one.
    this.#forgetClient = internalsOf(client).onClose?.(() => {
      this.#end(new EngineError("CLOSED", `the client of ${setup.what} was closed`));
    });
    const stop = (reason: unknown): Promise<void> => {
      this.#end(reason);
      return this.#done;
    };
    this.#forgetCopy = registerCopy({ client, what: setup.what, replace: setup.replace, stop });
    const closing = scopeOf(client)?.stopReason;
    if (closing !== undefined) this.#end(closing);
    this.#done = this.#run();
  }

  get next(): Date | undefined {
    const { times, ports } = this.#setup;
    const ms = nextOpen(this.#seen?.record.runs ?? [], times, dateMsOf(ports.clock));
    return ms === undefined ? undefined : new Date(ms);
  }

  get ended(): AbortSignal {
    return this.#ended.signal;
  }

  async close(...extra: []): Promise<void> {
    checkNoOptions("close", extra);
    this.#setup.health.close();
    this.#end(new EngineError("CLOSED", `${this.#setup.what} was closed`));
    const kept = this.#setup.ports.clock.keepProcess?.();
    await this.#done;
    kept?.cancel();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(): Promise<void> {
    while (!this.#isEnded) {
      try {
        await this.#step();
        this.#backoff = undefined;
      } catch (error) {
        if (this.#isEnded) return;
        const mayPass = isPassing(error) || isEngineError(error, "LEASE_NOT_FOUND");
        if (!mayPass && !this.#outlasts("starting a run", error)) return this.#fail(error);
        this.#backoff ??= retryBackoff(this.#setup.ports.clock);
        const delayMs = this.#backoff.nextMs();
        await this.#wait((wake) => this.#setup.ports.clock.setTimer(delayMs, wake));
      }
    }
  }

  #step(): Promise<void> {
    const { times, missed, graceMs, ports } = this.#setup;
    const keys = followersOf(ports.client).keysOf(this.#followed);
    if (keys === undefined || this.#keys.isStale(keys)) return this.#idle(undefined);
    const nowMs = dateMsOf(ports.clock);
    const record = this.#readRecord(keys.records.get(this.#keys.record));
    const isRunning = keys.records.has(this.#keys.run);
    const decision = decide({
      record,
      isRunning,
      nowMs,
      times,
      missed,
      graceMs,
      ...this.#localSituation(record, nowMs),
    });
    const act = (action: Action) => runningOn(ports.client, () => this.#act(action, record, nowMs));
    if (decision.kind !== "wait") return act(decision);
    this.#hasWorked = true;
    // The regular times come first.
    const request = openRequest(keys.records.get(this.#keys.request), nowMs);
    if (request === undefined || isRunning) return this.#idle(decision.untilMs);
    return act({ kind: "manual", request });
  }

  async #act(action: Action, record: ScheduleRecord | undefined, nowMs: number): Promise<void> {
    this.#acting = new AbortController();
    const { signal } = this.#acting;
    try {
      if (action.kind === "run") await this.#runRegular(record!, action, signal);
      else if (action.kind === "manual") await this.#runManual(record!, action.request, signal);
      else await this.#skip(record, action, nowMs, signal);
    } finally {
      this.#acting = undefined;
    }
  }

  /** Returns the current record and notes when it last changed. */
  #readRecord(stored: KeyRecord | undefined): ScheduleRecord | undefined {
    const { ports, what } = this.#setup;
    if (stored === undefined) this.#seen = undefined;
    else if (stored.modRevision !== this.#seen?.record.modRevision) {
      this.#seen = { record: decodeRecord(what, stored), sinceMs: ports.clock.nowMs() };
    }
    return this.#seen?.record;
  }

  /** Returns the inputs to `decide` that come from this process rather than from the record. */
  #localSituation(record: ScheduleRecord | undefined, nowMs: number) {
    const { plan, ports } = this.#setup;
    const isOther = record?.plan !== undefined && record.plan !== plan;
    return {
      quietMs: ports.clock.nowMs() - (this.#seen?.sinceMs ?? 0),
      isNewPlan: isOther && !this.#isPlanned,
      // Ignore a skipped occurrence in the future, which means that our own clock was ahead.
      afterMs: this.#skippedMs <= nowMs ? this.#skippedMs : Number.NEGATIVE_INFINITY,
    };
  }

  /** Waits until the keys change or the wall clock reaches `untilMs`. */
  #idle(untilMs: number | undefined): Promise<void> {
    this.#backoff = undefined;
    this.#setup.health.recovered("starting a run");
    const timeMs = untilMs ?? Number.POSITIVE_INFINITY;
    return this.#wait((wake) => towardDate(this.#setup.ports.clock, timeMs, pollMsMax, wake));
  }

  #wait(startTimer: (wake: () => void) => Timer): Promise<void> {
    this.#timer?.cancel();
    return new Promise((resolve) => {
      this.#wake = resolve;
      this.#timer = startTimer(resolve);
    });
  }

  /** Records a skipped occurrence, and reports it unless it precedes the start of the schedule. */
  async #skip(
    record: ScheduleRecord | undefined,
    { kind, slotMs }: Extract<Decision, { kind: "begin" | "skip" }>,
    nowMs: number,
    ended: AbortSignal,
  ): Promise<void> {
    const { plan, reports } = this.#setup;
    const before = record ?? { slotMs, isDone: true, runs: [] };
    const leftOut = { slotMs, atMs: Math.floor(nowMs) };
    const isReplanned = kind === "begin" && record !== undefined;
    const state = { ...before, leftOut, plan, ...(isReplanned && { plannedMs: slotMs }) };
    const isOurs = await this.#keys.note(record?.modRevision ?? 0, state, ended);
    if (!isOurs) return;
    this.#isPlanned = true;
    this.#skippedMs = slotMs;
    if (kind === "skip") reports.missed(slotMs);
  }

  async #runRegular(record: ScheduleRecord, run: RegularRun, ended: AbortSignal): Promise<void> {
    const begun = this.#begun(record, run.slotMs);
    const claim = await this.#keys.claim(record.modRevision, begun, ended);
    if (claim === undefined) return;
    this.#isPlanned = true;
    const started = { at: new Date(run.slotMs), isLate: run.isLate, token: claim.token };
    await this.#finish(
      claim,
      { ...begun, ...(await this.#work(claim, begun, started, ended)) },
      ended,
    );
  }

  /** Leaves the record of the regular times as it is. Every version waits for the `run` key. */
  async #runManual(
    record: ScheduleRecord,
    request: StoredRequest,
    ended: AbortSignal,
  ): Promise<void> {
    const atMs = Math.floor(dateMsOf(this.#setup.ports.clock));
    const begun = { ...record, totals: totalsAtStart(record), manual: { atMs, isDone: false } };
    const claim = await this.#keys.claim(record.modRevision, begun, ended, request);
    if (claim === undefined) return;
    const started = { at: new Date(atMs), isLate: false, isManual: true, token: claim.token };
    const { isDone, ...result } = await this.#work(claim, begun, started, ended);
    const done = { ...record, ...result, manual: { atMs, isDone } };
    await this.#finish(claim, (await this.#runDelayed(claim, done, ended)) ?? done, ended);
  }

  /**
   * Runs the regular time that came due during a manual run, if any, and returns the state after it.
   * It keeps the claim, because any other process would skip that time once `graceMs` has passed.
   */
  async #runDelayed(
    claim: Claim,
    record: ScheduleRecord,
    ended: AbortSignal,
  ): Promise<ScheduleState | undefined> {
    const { times, graceMs, ports, reports } = this.#setup;
    const nowMs = dateMsOf(ports.clock);
    const run = decide({
      ...{ record: { ...record, isDone: true }, isRunning: false, missed: "run" },
      ...{ nowMs, times, graceMs, ...this.#localSituation(record, nowMs) },
    });
    if (run.kind !== "run") return undefined;
    const begun = this.#begun(record, run.slotMs);
    const token = await this.#keys
      .extend(claim, begun, ended)
      .catch((failure: unknown) => void reports.failed("starting a delayed run", failure));
    if (token === undefined) return undefined;
    this.#isPlanned = true;
    const started = { at: new Date(run.slotMs), isLate: run.isLate, token };
    return { ...begun, ...(await this.#work(claim, begun, started, ended)) };
  }

  /** Returns the state in which the regular run at `slotMs` has begun. */
  #begun(before: ScheduleState, slotMs: number): ScheduleState {
    const { manual: _, plannedMs: __, ...record } = before;
    const { plan, times, ports } = this.#setup;
    const runs = withRun(record.runs, slotMs, times, dateMsOf(ports.clock));
    return { ...record, slotMs, isDone: false, runs, plan, totals: totalsAtStart(before) };
  }

  async #work(
    { token, ownership }: Claim,
    { totals }: ScheduleState,
    run: Omit<ScheduledRun, "signal">,
    ended: AbortSignal,
  ): Promise<Pick<ScheduleState, "isDone" | "outcome" | "error" | "totals">> {
    const { ports, work, reports, times, graceMs, timeoutMs } = this.#setup;
    const over = new AbortController();
    const forget = ownership.onLost(() => over.abort(ownership.lease.lost.reason));
    this.#running = { token, over };
    this.#hasWorked = true;
    this.#setup.health.recovered("starting a run");
    this.#abortIfRunIsGone();
    const nowMs = dateMsOf(ports.clock);
    const startedMs = ports.clock.nowMs();
    const { outcome, error, isInterrupted } = await runWork(run, {
      clock: ports.clock,
      work,
      timeoutMs,
      holdsUpAfterMs: (times.next(nowMs) ?? Number.POSITIVE_INFINITY) - nowMs + graceMs,
      reports,
      signal: AbortSignal.any([over.signal, ended]),
    });
    forget();
    this.#running = undefined;
    // A run that `close` has cut short does not count as finished.
    if (isInterrupted && ended.aborted) return { isDone: false, outcome, error, totals };
    const ranMs = ports.clock.nowMs() - startedMs;
    const waitedMs = run.isManual ? undefined : nowMs - run.at.getTime();
    return {
      isDone: true,
      outcome,
      error,
      totals: withOutcome(totals, outcome, { ranMs, waitedMs }),
    };
  }

  async #finish(claim: Claim, state: ScheduleState, ended: AbortSignal): Promise<void> {
    try {
      await this.#keys.finish(claim, state, ended);
    } catch (failure) {
      this.#setup.reports.failed("recording the end of a run", failure);
    }
  }

  #abortIfRunIsGone(): void {
    if (this.#running === undefined) return;
    const { token, over } = this.#running;
    const { ports, what } = this.#setup;
    const keys = followersOf(ports.client).keysOf(this.#followed);
    if (keys?.revision === undefined || keys.revision < token) return;
    if (keys.records.get(this.#keys.run)?.createRevision === token) return;
    const message = `the run of ${what} has lost its key; another process may start the next run`;
    over.abort(new EngineError("LOCK_LOST", message));
  }

  /** A schedule that has never had access is misconfigured, and stops (rule: recover-or-report). */
  #outlasts(activity: string, error: unknown): boolean {
    if (!this.#hasWorked || !isAccessError(error)) return false;
    const { health, reports } = this.#setup;
    if (health.failing(activity, error)) reports.failed(activity, error);
    return true;
  }

  #fail(error: unknown): void {
    if (this.#isEnded) return;
    this.#setup.health.stopped(error);
    // Closing the client is a deliberate way to stop its schedules, so do not report it.
    if (!isEngineError(error, "CLOSED")) this.#setup.reports.stopped(error);
    this.#end(error, { hasFailed: true });
  }

  #end(reason: unknown, { hasFailed = false } = {}): void {
    if (this.#isEnded) return;
    if (!hasFailed) this.#setup.health.close();
    this.#isEnded = true;
    this.#setup.signal?.removeEventListener("abort", this.#onAbort);
    this.#forgetCopy();
    this.#forgetClient?.();
    followersOf(this.#setup.ports.client).remove(this.#followed);
    this.#timer?.cancel();
    this.#wake?.();
    this.#ended.abort(() => reason);
    this.#acting?.abort(reason);
  }
}

/** A run whose process has died is counted when the next one starts. */
function totalsAtStart(state: ScheduleState): string | undefined {
  return (state.manual ?? state).isDone ? state.totals : withOutcome(state.totals, "stopped");
}
