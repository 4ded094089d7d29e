import type { BackupReport } from "@d-engine/client";
import { Backoff, type Clock, EngineError, type Logger, sleep } from "@d-engine/core";
import { type BackedUpNode, type BackupCounters, BackupSeries } from "./backup-series.js";
import type { ResolvedBackupSettings } from "./backup-settings.js";
import type { BackupTarget } from "./backup-target.js";

export interface BackupSchedulerSetup {
  readonly node: BackedUpNode & {
    /** Whether the node is the leader and ready to serve. */
    leads(): boolean;
    /** Whether the store has never been written to. */
    isBlank(): boolean;
  };
  readonly settings: ResolvedBackupSettings;
  /** Called for each attempt, so that it sees renewed credentials. */
  readonly openTarget: (signal: AbortSignal, onRetry: () => void) => BackupTarget;
  readonly clock: Pick<Clock, "wallMs" | "nowMs" | "setTimer" | "keepProcess">;
  readonly logger: Logger;
}

/** The backup state of one period of leadership. */
interface Tenure {
  readonly series: BackupSeries;
  readonly ended: AbortController;
  readonly retries: Backoff;
  /** When to start the next attempt, or `undefined` to wait for the first write. */
  dueAtMs: number | undefined;
  /** When the first attempt since the last success began. */
  tryingSinceMs: number | undefined;
  failure: string | undefined;
  isOverdue: boolean;
}

/** How long a backup that is made up may take before it counts as overdue. */
const graceMsMax = 60_000;
/** How long a close waits for an aborted backup, whose file system may hang. */
const abortMsMax = 1_500;
const retryPolicy = { firstMs: 5_000, maxMs: 300_000 };

/**
 * Runs backups while the node leads. It has no timer: each tick of the node compares the wall clock
 * with the next due time, which also works after the machine has slept.
 */
export class BackupScheduler {
  readonly counters: BackupCounters = {
    saved: 0,
    unchanged: 0,
    failed: 0,
    retries: 0,
    cleanupsFailed: 0,
  };
  readonly #setup: BackupSchedulerSetup;
  #tenure: Tenure | undefined;
  #running: Promise<void> | undefined;
  #isClosed = false;

  constructor(setup: BackupSchedulerSetup) {
    this.#setup = setup;
  }

  report(): BackupReport {
    const { series, failure, isOverdue = false } = this.#tenure ?? {};
    return { currentAtMs: series?.currentAtMs, failure, isOverdue };
  }

  tick(): void {
    const { node, clock, settings } = this.#setup;
    if (this.#isClosed) return;
    if (!node.leads()) {
      this.#endTenure();
      return;
    }
    const nowMs = clock.wallMs();
    this.#tenure ??= this.#newTenure(nowMs);
    const tenure = this.#tenure;
    this.#checkOverdue(tenure, nowMs);
    const waitMs = tenure.dueAtMs === undefined ? undefined : tenure.dueAtMs - nowMs;
    // A wait of more than one interval means that the clock has been set back.
    const isDue =
      waitMs === undefined ? !node.isBlank() : waitMs <= 0 || waitMs > settings.backupIntervalMs;
    if (!isDue || this.#running !== undefined) return;
    tenure.tryingSinceMs ??= nowMs;
    this.#running = this.#attempt(tenure).finally(() => {
      this.#running = undefined;
    });
  }

  /**
   * Gives a backup that is running or due `waitMs` to finish, and then aborts it. Without that
   * time, a program that runs only briefly would never be backed up.
   */
  async close(waitMs: number): Promise<void> {
    const { clock } = this.#setup;
    const endMs = clock.nowMs() + waitMs;
    await this.#awaitRunning(waitMs);
    this.tick();
    await this.#awaitRunning(endMs - clock.nowMs());
    this.abort();
    await this.#awaitRunning(abortMsMax);
  }

  /** Aborts the running backup and starts no more. */
  abort(): void {
    this.#isClosed = true;
    this.#endTenure();
  }

  async #awaitRunning(timeoutMs: number): Promise<void> {
    if (this.#running === undefined) return;
    const done = new AbortController();
    const timeout = sleep(this.#setup.clock, Math.max(0, timeoutMs), { signal: done.signal });
    await Promise.race([this.#running, timeout]);
    done.abort();
  }

  #newTenure(nowMs: number): Tenure {
    const { settings } = this.#setup;
    const maxMs = Math.min(retryPolicy.maxMs, settings.backupIntervalMs);
    return {
      series: new BackupSeries({ ...this.#setup, counters: this.counters }),
      ended: new AbortController(),
      retries: new Backoff({ ...retryPolicy, maxMs }),
      dueAtMs: nowMs,
      tryingSinceMs: undefined,
      failure: undefined,
      isOverdue: false,
    };
  }

  #endTenure(): void {
    this.#tenure?.ended.abort(new EngineError("CLOSED", "the node is closing or no longer leads"));
    this.#tenure = undefined;
  }

  async #attempt(tenure: Tenure): Promise<void> {
    const { openTarget, settings, clock, logger } = this.#setup;
    const { signal } = tenure.ended;
    try {
      const target = openTarget(signal, () => this.counters.retries++);
      await tenure.series.update(target, signal);
      if (tenure.failure !== undefined) logger.info("backups work again");
      const { currentAtMs } = tenure.series;
      tenure.dueAtMs = currentAtMs && currentAtMs + settings.backupIntervalMs;
      tenure.tryingSinceMs = undefined;
      tenure.failure = undefined;
      tenure.isOverdue = false;
      tenure.retries.reset();
    } catch (error) {
      if (signal.aborted) return logger.info(`backup interrupted: ${signal.reason.message}`);
      const delayMs = tenure.retries.nextMs();
      tenure.dueAtMs = clock.wallMs() + delayMs;
      tenure.failure = (error as Error).message;
      this.counters.failed++;
      logger.error(`backup failed, next attempt in ${delayMs} ms: ${tenure.failure}`);
    }
  }

  #checkOverdue(tenure: Tenure, nowMs: number): void {
    const { tryingSinceMs, isOverdue, series } = tenure;
    if (tryingSinceMs === undefined || isOverdue) return;
    const { backupIntervalMs } = this.#setup.settings;
    const lateFromMs = (series.currentAtMs ?? tryingSinceMs - backupIntervalMs) + backupIntervalMs;
    if (nowMs - lateFromMs < backupIntervalMs) return;
    if (nowMs - tryingSinceMs < Math.min(backupIntervalMs, graceMsMax)) return;
    tenure.isOverdue = true;
    const since = new Date(lateFromMs).toISOString();
    this.#setup.logger.error(`backup overdue: none has succeeded since one was due at ${since}`);
  }
}
