import { EngineError, isEngineError, sleep } from "@d-engine/core";
import { PrefixFollower } from "../follow/prefix-follower.js";
import { isPassing } from "../internal/passing-errors.js";
import { retryBackoff } from "../internal/retry-backoff.js";
import { registerCopy } from "../internal/running-copies.js";
import type { SharedLeasePool } from "../ownership/shared-lease-pool.js";
import { dateMsOf, type RecipePorts, runningOn, scopeOf } from "../recipe-ports.js";
import type { CronTimes } from "./cron-times.js";
import { decide, nextOpen } from "./decide.js";
import { type Claim, RunKeys } from "./run-keys.js";
import type { RunReports } from "./run-reports.js";
import { withRun } from "./run-times.js";
import { runWork } from "./run-work.js";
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
const entriesMax = 100;
const bytesMax = 1024 * 1024;

/** Watches a schedule's keys and carries out the decisions of `decide`. */
export class Scheduler implements Schedule {
  readonly #setup: SchedulerSetup;
  readonly #follower: PrefixFollower;
  readonly #ended = new AbortController();
  readonly #keys: RunKeys;
  readonly #done: Promise<void>;
  readonly #forgetCopy: () => void;
  #wake: (() => void) | undefined;
  /** The latest record and when this process first saw it. */
  #seen: { readonly record: ScheduleRecord; readonly sinceMs: number } | undefined;
  /** Whether this process has written its expression and time zone to the record. */
  #isPlanned = false;
  /** The latest occurrence that this process skipped. */
  #skippedMs = Number.NEGATIVE_INFINITY;
  readonly #onAbort = (): void => void this.close();

  constructor(setup: SchedulerSetup) {
    const { ports, ownerships, prefix, signal } = setup;
    signal?.throwIfAborted();
    this.#setup = setup;
    this.#keys = new RunKeys({ ports, ownerships, prefix, ended: this.#ended.signal });
    this.#follower = new PrefixFollower({
      ports,
      prefix,
      entriesMax,
      bytesMax,
      onChanges: () => this.#wake?.(),
      onLiveChange: () => undefined,
      onFailure: (error) => this.#fail(error),
      onNoWatch: (error) => setup.reports.failed("watching (runs may start late)", error),
    });
    signal?.addEventListener("abort", this.#onAbort, { once: true });
    const { client } = ports;
    const stop = (reason: unknown): void => this.#end(reason);
    this.#forgetCopy = registerCopy({ client, what: setup.what, replace: setup.replace, stop });
    const closing = scopeOf(client)?.stopReason;
    if (closing !== undefined) stop(closing);
    this.#done = runningOn(client, () => this.#run());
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
    const { clock } = this.#setup.ports;
    const { signal } = this.#ended;
    const backoff = retryBackoff(clock);
    while (!signal.aborted) {
      try {
        await this.#step();
        backoff.reset();
      } catch (error) {
        if (signal.aborted) return;
        if (!isPassing(error)) return this.#fail(error);
        await sleep(clock, backoff.nextMs(), { signal, ref: false }).catch(() => undefined);
      }
    }
  }

  async #step(): Promise<void> {
    const { times, missed, graceMs } = this.#setup;
    const { revision, records } = this.#follower;
    const { seenRevision } = this.#keys;
    if (revision === undefined || revision < seenRevision) return await this.#idle(undefined);
    const nowMs = dateMsOf(this.#setup.ports.clock);
    const record = this.#readRecord();
    const isRunning = records.has(this.#keys.run);
    const decision = decide({
      record,
      isRunning,
      nowMs,
      times,
      missed,
      graceMs,
      ...this.#localSituation(record, nowMs),
    });
    switch (decision.kind) {
      case "wait":
        return await this.#idle(decision.untilMs);
      case "begin":
      case "skip":
        return await this.#skip(record, decision.slotMs, nowMs, decision.kind === "skip");
      default:
        return await this.#claim(record!, decision.slotMs, decision.isLate);
    }
  }

  /** Returns the current record and notes when it last changed. */
  #readRecord(): ScheduleRecord | undefined {
    const { ports, what } = this.#setup;
    const stored = this.#follower.records.get(this.#keys.record);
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
  async #idle(untilMs: number | undefined): Promise<void> {
    const { clock } = this.#setup.ports;
    const { signal } = this.#ended;
    const forMs = untilMs === undefined ? pollMsMax : untilMs - dateMsOf(clock);
    const over = new AbortController();
    const onEnd = (): void => over.abort();
    signal.addEventListener("abort", onEnd, { once: true });
    this.#wake = onEnd;
    // Being woken early is not an error.
    await sleep(clock, Math.max(1, Math.min(forMs, pollMsMax)), {
      signal: over.signal,
      ref: false,
    }).catch(() => undefined);
    this.#wake = undefined;
    signal.removeEventListener("abort", onEnd);
  }

  /** Records a skipped occurrence. If `isMissed` is set, also reports it as a missed run. */
  async #skip(
    record: ScheduleRecord | undefined,
    slotMs: number,
    nowMs: number,
    isMissed: boolean,
  ): Promise<void> {
    const { plan, reports } = this.#setup;
    const before = record ?? { slotMs, isDone: true, runs: [] };
    const leftOut = { slotMs, atMs: Math.floor(nowMs) };
    const isOurs = await this.#keys.note(record?.modRevision ?? 0, { ...before, leftOut, plan });
    if (!isOurs) return;
    this.#isPlanned = true;
    this.#skippedMs = slotMs;
    if (isMissed) reports.missed(slotMs);
  }

  async #claim(record: ScheduleRecord, slotMs: number, isLate: boolean): Promise<void> {
    const { plan, times, ports } = this.#setup;
    const runs = withRun(record.runs, slotMs, times, dateMsOf(ports.clock));
    const state = { ...record, slotMs, isDone: false, runs, plan };
    const claim = await this.#keys.claim(record.modRevision, state);
    if (claim === undefined) return;
    this.#isPlanned = true;
    await this.#work(claim, isLate);
  }

  async #work(claim: Claim, isLate: boolean): Promise<void> {
    const { ports, work, reports, times, graceMs, timeoutMs } = this.#setup;
    const { state, token, ownership } = claim;
    const over = new AbortController();
    const forget = ownership.onLost(() => over.abort(ownership.lease.lost.reason));
    const nowMs = dateMsOf(ports.clock);
    const { outcome, error, isInterrupted } = await runWork(
      { at: new Date(state.slotMs), isLate, token },
      {
        clock: ports.clock,
        work,
        timeoutMs,
        holdsUpAfterMs: (times.next(nowMs) ?? Number.POSITIVE_INFINITY) - nowMs + graceMs,
        reports,
        signal: AbortSignal.any([over.signal, this.#ended.signal]),
      },
    );
    forget();
    // A run that `close` has cut short does not count as finished.
    const isDone = !(isInterrupted && this.#ended.signal.aborted);
    try {
      await this.#keys.finish(claim, { ...state, isDone, outcome, error });
    } catch (failure) {
      reports.failed("recording the end of a run", failure);
    }
  }

  #fail(error: unknown): void {
    if (this.#ended.signal.aborted) return;
    // Closing the client is a deliberate way to stop its schedules, so do not report it.
    if (!isEngineError(error, "CLOSED")) this.#setup.reports.failed("stopped because it", error);
    this.#end(error);
  }

  #end(reason: unknown): void {
    if (this.#ended.signal.aborted) return;
    this.#setup.signal?.removeEventListener("abort", this.#onAbort);
    this.#forgetCopy();
    this.#ended.abort(reason);
    this.#follower.close();
  }
}
