import type { KeyRecord } from "@d-engine/client";
import { type Backoff, EngineError, isEngineError, type Timer } from "@d-engine/core";
import { towardDate } from "../internal/date-alarm.js";
import { LazySignal } from "../internal/lazy-signal.js";
import { isPassing } from "../internal/passing-errors.js";
import { retryBackoff } from "../internal/retry-backoff.js";
import { registerCopy } from "../internal/running-copies.js";
import type { SharedLeasePool } from "../ownership/shared-lease-pool.js";
import { dateMsOf, internalsOf, type RecipePorts, runningOn, scopeOf } from "../recipe-ports.js";
import type { CronTimes } from "./cron-times.js";
import { type Decision, decide, nextOpen } from "./decide.js";
import { type Claim, RunKeys } from "./run-keys.js";
import type { RunReports } from "./run-reports.js";
import { withRun } from "./run-times.js";
import { runWork } from "./run-work.js";
import { type FollowedSchedule, followersOf } from "./schedule-followers.js";
import { decodeRecord, type ScheduleRecord } from "./schedule-record.js";
import type { ScheduledRun } from "./scheduled-run.js";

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
  readonly signal: AbortSignal | undefined;
  readonly replace: boolean;
}

/** How often to recheck the wall clock, in case it is adjusted. */
const pollMsMax = 30_000;

/**
 * Follows a schedule's keys and carries out the decisions of `decide`. A process may have thousands
 * of idle schedules, so a scheduler keeps no `AbortController` between its runs.
 */
export class Scheduler implements Schedule {
  readonly #setup: SchedulerSetup;
  readonly #followed: FollowedSchedule;
  readonly #ended = new LazySignal();
  readonly #keys: RunKeys;
  readonly #done: Promise<void>;
  readonly #forgetCopy: () => void;
  readonly #forgetClient: (() => void) | undefined;
  #isEnded = false;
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
    const { ports, prefix, signal } = setup;
    const { client } = ports;
    signal?.throwIfAborted();
    this.#setup = setup;
    this.#keys = new RunKeys(setup);
    this.#followed = {
      client,
      prefix,
      onChange: () => {
        this.#abortIfRunIsGone();
        if (this.#backoff === undefined) this.#wake?.();
      },
      onFailure: (error) => this.#fail(error),
      onNoWatch: (error) => setup.reports.failed("watching (runs may start late)", error),
    };
    followersOf(client).add(this.#followed);
    signal?.addEventListener("abort", this.#onAbort, { once: true });
    // The shared watch belongs to another client, so it does not end with this one.
    this.#forgetClient = internalsOf(client).onClose?.(() => {
      this.#end(new EngineError("CLOSED", `the client of ${setup.what} was closed`));
    });
    const stop = (reason: unknown): void => this.#end(reason);
    this.#forgetCopy = registerCopy({ client, what: setup.what, replace: setup.replace, stop });
    const closing = scopeOf(client)?.stopReason;
    if (closing !== undefined) stop(closing);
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

  async close(): Promise<void> {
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
        if (!isPassing(error)) return this.#fail(error);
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
    if (decision.kind === "wait") return this.#idle(decision.untilMs);
    return runningOn(ports.client, () => this.#act(decision, record, nowMs));
  }

  async #act(
    decision: Exclude<Decision, { kind: "wait" }>,
    record: ScheduleRecord | undefined,
    nowMs: number,
  ): Promise<void> {
    this.#acting = new AbortController();
    const { signal } = this.#acting;
    try {
      if (decision.kind === "run") await this.#claim(record!, decision, signal);
      else await this.#skip(record, decision, nowMs, signal);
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
    const state = { ...before, leftOut, plan };
    const isOurs = await this.#keys.note(record?.modRevision ?? 0, state, ended);
    if (!isOurs) return;
    this.#isPlanned = true;
    this.#skippedMs = slotMs;
    if (kind === "skip") reports.missed(slotMs);
  }

  async #claim(
    record: ScheduleRecord,
    { slotMs, isLate }: Extract<Decision, { kind: "run" }>,
    ended: AbortSignal,
  ): Promise<void> {
    const { plan, times, ports } = this.#setup;
    const runs = withRun(record.runs, slotMs, times, dateMsOf(ports.clock));
    const state = { ...record, slotMs, isDone: false, runs, plan };
    const claim = await this.#keys.claim(record.modRevision, state, ended);
    if (claim === undefined) return;
    this.#isPlanned = true;
    await this.#work(claim, isLate, ended);
  }

  async #work(claim: Claim, isLate: boolean, ended: AbortSignal): Promise<void> {
    const { ports, work, reports, times, graceMs, timeoutMs } = this.#setup;
    const { state, token, ownership } = claim;
    const over = new AbortController();
    const forget = ownership.onLost(() => over.abort(ownership.lease.lost.reason));
    this.#running = { token, over };
    this.#abortIfRunIsGone();
    const nowMs = dateMsOf(ports.clock);
    const { outcome, error, isInterrupted } = await runWork(
      { at: new Date(state.slotMs), isLate, token },
      {
        clock: ports.clock,
        work,
        timeoutMs,
        holdsUpAfterMs: (times.next(nowMs) ?? Number.POSITIVE_INFINITY) - nowMs + graceMs,
        reports,
        signal: AbortSignal.any([over.signal, ended]),
      },
    );
    forget();
    this.#running = undefined;
    // A run that `close` has cut short does not count as finished.
    const isDone = !(isInterrupted && ended.aborted);
    try {
      await this.#keys.finish(claim, { ...state, isDone, outcome, error }, ended);
    } catch (failure) {
      reports.failed("recording the end of a run", failure);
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

  #fail(error: unknown): void {
    if (this.#isEnded) return;
    // Closing the client is a deliberate way to stop its schedules, so do not report it.
    if (!isEngineError(error, "CLOSED")) this.#setup.reports.failed("stopped because it", error);
    this.#end(error);
  }

  #end(reason: unknown): void {
    if (this.#isEnded) return;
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
