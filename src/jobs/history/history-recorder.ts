import { isEngineError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../base/ports/clock.ts";
import { textOf } from "../../base/text.ts";
import { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { RELEASE_TIMEOUT_MS } from "../../client/api/kv/release.ts";
import { type TxnCondition, type TxnStep, txnParts } from "../../client/api/kv/txn-steps.ts";
import { isFull } from "../../client/api/retry.ts";
import { addDuration } from "../../coordination/internal/durations.ts";
import { isPassing } from "../../coordination/internal/passing-errors.ts";
import { spread } from "../../coordination/internal/retry-backoff.ts";
import { settlesWithin } from "../../coordination/internal/waiting.ts";
import { dateMsOf, internalsOf } from "../../coordination/recipe-ports.ts";
import { LIVE } from "../core/presence.ts";
import { sessionOf } from "../core/queue-session.ts";
import {
  HISTORY,
  type HistorySource,
  MINUTE_MS,
  MINUTES,
  minuteOf,
  Tallies,
  TOTALS,
  writesToAdd,
} from "./stored-history.ts";
import { AddedTotals, ATTEMPT_OUTCOMES, type AttemptOutcome } from "./stored-totals.ts";

/** Figures are stored this long after the first of them, plus up to half as long to spread workers out. */
const flushDelayMs = 2_000;
/** A flush this close to the end of a minute also counts the waiting jobs. */
const sampleWithinMs = 10_000;
const conflictsMax = 8;

/**
 * How a run has ended. A run that does not end its attempt is `paused` if it has reached a planned wait,
 * `pausedAgain` if the job had run before that, and otherwise `undecided`.
 */
export type RunEnd = AttemptOutcome | "paused" | "pausedAgain" | "undecided";

/** A pause is part of a success. At full weight, jobs that all sleep and then fail would look well. */
const pauseWeights = { paused: 0.5, pausedAgain: 0.05 };

/** The figures that one flush stores. Each of them also creates the tally of its minute. */
class Figures extends Tallies {
  totals = new AddedTotals();

  override clear(): void {
    super.clear();
    this.totals = new AddedTotals();
  }
}

/**
 * Counts what one worker does, and adds it to the queue's history every few seconds. The figures stay
 * out of the jobs' own transactions, where a shared counter would make workers conflict. Without
 * figures to store, it has no timer.
 *
 * No process samples the depth of a queue while its workers are gone or stuck. Instead, a job that starts
 * counts for each minute at whose end it was waiting, and `readHistory` adds the jobs that still wait.
 */
export class HistoryRecorder {
  readonly #source: HistorySource;
  readonly #clock: Clock;
  readonly #onError: (error: unknown) => void;
  readonly #closing = new AbortController();
  readonly #forgetClient: (() => void) | undefined;
  #pending = new Figures();
  /** The figures that a flush is storing. */
  #flushing = new Figures();
  #flushed: Promise<void> = Promise.resolve();
  /** Set from the first figure until its flush has ended. */
  #timer: Timer | undefined;
  #hasReported = false;

  /** `onError` is called for the first error that no retry can fix. */
  constructor(source: HistorySource, onError: (error: unknown) => void) {
    this.#source = source;
    this.#clock = AbstractKvClient.clockOf(source.client);
    this.#onError = onError;
    // The timer of a remote client would keep the process alive.
    this.#forgetClient = internalsOf(source.client).onClose?.(() => this.#stop());
  }

  /** Counts a job that has waited from `since`. A caller that has the time saves reading the clock. */
  started(since: number, at = dateMsOf(this.#clock)): void {
    const minute = Math.floor(at / MINUTE_MS);
    const tally = this.#pending.get(minute) ?? this.#pending.at(minute);
    tally.started += 1;
    tally.waitedMs += Math.max(0, Math.round(at - since));
    addDuration(this.#pending.totals.waited, at - since);
    for (let past = minute - 1; past > minute - MINUTES && since < (past + 1) * MINUTE_MS; past--)
      this.#pending.at(past).backlog += 1;
    if (this.#timer === undefined) this.#flushSoon();
  }

  /** Counts the end of a run, or of a step's attempt. `ranMs` is unknown after a crash. */
  ended(end: RunEnd, id: string, ranMs?: number, at = dateMsOf(this.#clock)): void {
    const minute = Math.floor(at / MINUTE_MS);
    const tally = this.#pending.get(minute) ?? this.#pending.at(minute);
    const { outcomes, ran, recent } = this.#pending.totals;
    if (ranMs !== undefined) addDuration(ran, ranMs);
    if (end === "paused" || end === "pausedAgain") recent.succeeded(id, pauseWeights[end]);
    else if (end !== "undecided") {
      if (end === "completed") recent.succeeded(id);
      else recent.failed(id);
      tally[end === "step_retried" ? "retried" : end] += 1;
      outcomes[ATTEMPT_OUTCOMES.indexOf(end)]! += 1;
    }
    if (this.#timer === undefined) this.#flushSoon();
  }

  /** Notes that a step has succeeded in a later `attempt`, which outweighs its failures. */
  recovered(id: string, attempt: number): void {
    this.#pending.totals.recent.succeeded(id, attempt);
    this.ended("undecided", id);
  }

  droppedOutput(id: string): void {
    const { drops } = this.#pending.totals;
    drops[0] = (drops[0] ?? 0) + 1;
    this.ended("undecided", id);
  }

  /** Drops the figures that are not stored yet, because the queue has been deleted. */
  discard(): void {
    this.#pending.clear();
    this.#flushing.clear();
  }

  /** Stores the last figures. Waits for that at most half a second, and never rejects. */
  async close(): Promise<void> {
    if (this.#pending.size + this.#flushing.size > 0)
      await settlesWithin(this.#clock, this.#flushInTurn(), RELEASE_TIMEOUT_MS / 3);
    this.#stop();
    this.#forgetClient?.();
  }

  #stop(): void {
    this.#closing.abort();
    this.#timer?.cancel();
  }

  #flushSoon(): void {
    if (this.#closing.signal.aborted) return;
    const delayMs = flushDelayMs * (1 + spread(this.#clock.nowMs()) / 2);
    this.#timer = this.#clock.setTimer(delayMs, () => void this.#flushInTurn());
  }

  #flushInTurn(): Promise<void> {
    this.#flushed = this.#flushed.then(() => this.#flush());
    return this.#flushed;
  }

  async #flush(): Promise<void> {
    if (this.#closing.signal.aborted) return;
    [this.#flushing, this.#pending] = [this.#pending, new Figures()];
    let isWorthRetrying = true;
    try {
      for (let tries = 0; tries < conflictsMax && this.#flushing.size > 0; tries++)
        await this.#tryToStore(this.#flushing);
    } catch (error) {
      isWorthRetrying = isPassing(error) && !isFull(error);
      this.#report(error);
    }
    // Figures that the store has refused wait for the next job, so an idle queue stays idle.
    const isDue = this.#pending.size > 0 || (isWorthRetrying && this.#flushing.size > 0);
    this.#flushing.add(this.#pending);
    this.#flushing.totals.add(this.#pending.totals);
    [this.#pending, this.#flushing] = [this.#flushing, new Figures()];
    this.#timer?.cancel();
    this.#timer = undefined;
    if (isDue) this.#flushSoon();
  }

  /** Clears `figures` unless it is certain that they were not stored, and that they still should be. */
  async #tryToStore(figures: Figures): Promise<void> {
    const { client, prefix, waiting } = this.#source;
    const { signal } = this.#closing;
    const options = { signal, consistency: "linearizable" } as const;
    const now = dateMsOf(this.#clock);
    figures.keepHourUpTo(minuteOf(now));
    // The totals are due even if their minutes are too old.
    if (figures.size === 0) figures.at(minuteOf(now));
    const isMinuteEnding = now % MINUTE_MS >= MINUTE_MS - sampleWithinMs;
    // Every queue that has had a ready job has this key, and deleting the queue removes it.
    const wake = `${prefix}${LIVE}wake`;
    const [stored, woken, counted] = await Promise.all([
      client.range({ prefix: prefix + HISTORY }, options),
      client.range(wake, options),
      isMinuteEnding ? client.range(waiting, { ...options, countOnly: true }) : undefined,
    ]);
    const createRevision = woken.entries[0]?.createRevision;
    if (createRevision === undefined || figures.size === 0) return figures.clear();
    if (counted !== undefined) figures.at(minuteOf(now)).sample = counted.count;
    const conditions: TxnCondition[] = [{ key: wake, createRevision }];
    const steps: TxnStep[] = [];
    const entryAt = (name: string) =>
      stored.entries.find(({ key }) => textOf(key) === prefix + name);
    const writes = writesToAdd(stored, figures);
    writes.set(TOTALS, figures.totals.addedTo(entryAt(TOTALS)?.value, now));
    for (const [name, value] of writes) {
      conditions.push({ key: prefix + name, modRevision: entryAt(name)?.modRevision ?? 0 });
      steps.push({ kind: "put", key: prefix + name, value });
    }
    try {
      const { succeeded } = await sessionOf(client).use(
        (session) => session.txn().of(txnParts(conditions, steps)).commit({ signal }),
        { signal },
      );
      if (succeeded) figures.clear();
    } catch (error) {
      // Losing a few seconds is better than counting them twice.
      if (!isEngineError(error) || error.outcome !== "rejected") figures.clear();
      throw error;
    }
  }

  #report(error: unknown): void {
    const isExpected =
      isPassing(error) || isEngineError(error, "CLOSED") || isEngineError(error, "SESSION_EXPIRED");
    if (isExpected || this.#closing.signal.aborted || this.#hasReported) return;
    this.#hasReported = true;
    this.#onError(error);
  }
}
