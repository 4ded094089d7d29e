import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { Backoff } from "../../../base/timing/backoff.ts";
import type { BackupReport } from "../../../client/api/admin/cluster-admin.ts";
import type { BackupKey } from "../format/backup-key.ts";
import type { ResolvedBackupSettings } from "../targets/backup-settings.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { BackedUpNode, BackupCounters } from "./backed-up-node.ts";
import { BackupChecks } from "./backup-checks.ts";
import { BackupSeries, UnverifiedError } from "./backup-series.ts";
import { ContinuousBackup } from "./continuous-backup.ts";
import { Listings } from "./listings.ts";
import { OwnLine } from "./own-line.ts";
import { PieceUploads, UPLOAD_RETRY_POLICY } from "./piece-uploads.ts";
import { SingleFlight } from "./single-flight.ts";
import type { WriteTimes } from "./write-times.ts";

export interface BackupTenureSetup {
  readonly node: BackedUpNode;
  readonly settings: ResolvedBackupSettings;
  readonly key: BackupKey;
  readonly times: WriteTimes;
  readonly openTarget: (signal: AbortSignal) => BackupTarget;
  readonly clock: Pick<Clock, "wallMs" | "nowMs">;
  readonly logger: Logger;
  readonly counters: BackupCounters;
}

/** How long a backup that is made up may take before it counts as overdue. */
const graceMsMax = 60_000;
const retryPolicy = { firstMs: 5_000, maxMs: 300_000 };

/**
 * The backups of one period of leadership. It has no timer: each tick of the node compares the wall
 * clock with the next due time, which also works after the machine has slept. Pieces are uploaded
 * beside full backups, so that a long backup does not add to the lag.
 */
export class BackupTenure {
  readonly continuous: ContinuousBackup | undefined;
  readonly uploads: PieceUploads | undefined;
  /** Lists the target, takes a full backup if one is due, and merges pieces. */
  readonly upkeep = new SingleFlight(() => this.#attempt());
  /** Only lists the target, so it need not wait for a full backup. */
  readonly watch = new SingleFlight(() => this.#checkTarget());
  readonly #line: OwnLine;
  readonly #listings: Listings;
  readonly #checks: BackupChecks;
  readonly #setup: BackupTenureSetup;
  readonly #series: BackupSeries;
  readonly #ended = new AbortController();
  readonly #awaitingBase = new Set<() => void>();
  readonly #retries: Backoff;
  /** When to list the target next, or `undefined` to wait for the first write. */
  #dueAtMs: number | undefined;
  /** When the first attempt since the last success began. */
  #tryingSinceMs: number | undefined;
  #failure: Error | undefined;
  #watchFailure: Error | undefined;
  #isOverdue = false;
  #isCheckAsked = false;

  constructor(setup: BackupTenureSetup) {
    const { backupIntervalMs, backupLagMs: lagMs } = setup.settings;
    const { signal } = this.#ended;
    const openTarget = () => this.#openTarget();
    const continuous = lagMs === 0 ? undefined : new ContinuousBackup(setup);
    this.#setup = setup;
    this.continuous = continuous;
    this.uploads =
      continuous && new PieceUploads({ ...setup, continuous, lagMs, openTarget, signal });
    const line = new OwnLine(setup);
    this.#line = line;
    this.#listings = new Listings({ ...setup, continuous, line });
    const onResumed = () => {
      for (const resume of this.#awaitingBase) resume();
    };
    this.#checks = new BackupChecks({ ...setup, continuous });
    this.#series = new BackupSeries({
      ...setup,
      checks: this.#checks,
      onResumed,
      continuous,
      line,
      listings: this.#listings,
    });
    const maxMs = Math.min(retryPolicy.maxMs, backupIntervalMs);
    this.#retries = new Backoff({ ...retryPolicy, maxMs });
    this.#dueAtMs = setup.clock.wallMs();
  }

  report(): BackupReport {
    const lagMs = this.continuous?.lagMs;
    const hasPieces = lagMs !== undefined && this.continuous?.base !== undefined;
    const { conflict } = this.#line;
    return {
      currentAtMs: hasPieces
        ? Math.floor(this.#setup.clock.wallMs() - lagMs)
        : this.#series.currentAtMs,
      failure:
        (this.uploads?.failure ?? this.#failure ?? this.#watchFailure)?.message ??
        this.#checks.failure,
      isOverdue: this.#isOverdue,
      ...(lagMs !== undefined && { lagMs }),
      ...(conflict && { conflict }),
    };
  }

  tick(): void {
    const nowMs = this.#setup.clock.wallMs();
    this.#checkOverdue(nowMs);
    this.uploads?.tick();
    const mayMerge = this.#failure === undefined && this.continuous?.canMerge === true;
    if (this.upkeep.pending === undefined && (mayMerge || this.#isDue(nowMs)))
      void this.upkeep.run();
    else if (this.watch.pending === undefined && this.#listings.isDue) void this.watch.run();
  }

  /** Makes the next run of `upkeep` list the target, and starts that run. */
  check(): Promise<void> {
    this.#isCheckAsked = true;
    return this.upkeep.run();
  }

  /**
   * Like `flush`, even for an empty store. `isFull` asks for a full backup. Resolves to the revision
   * of the newest full backup.
   */
  async backUp(isFull: boolean): Promise<number> {
    this.#series.savesEmptyStore = true;
    if (isFull || this.continuous === undefined) {
      await this.upkeep.pending;
      this.#series.isOwed = true;
      await this.#checked();
    }
    await this.flush();
    return this.#series.newestRevision;
  }

  /** Resolves once a listing has shown that continuous backup has all that is applied. */
  async flush(): Promise<void> {
    const { continuous, uploads } = this;
    if (continuous === undefined || uploads === undefined) return;
    // The first round may find that the series is broken.
    for (let round = 0; round < 2; round++) {
      if (continuous.base === undefined) await this.#upkeepOrBase();
      if (continuous.base === undefined) {
        if (continuous.pending === undefined && !this.#series.savesEmptyStore) return;
        await this.#checked();
      }
      // After a quiet time, a clone of this disk may have continued the series.
      if (this.#listings.isDue) await this.watch.run();
      await uploads.flight.run();
      if (uploads.failure !== undefined) throw uploads.failure;
      await this.watch.run();
      if (this.#watchFailure !== undefined) throw this.#watchFailure;
      if (continuous.base !== undefined) return;
    }
    throw new EngineError("STORAGE_IO_ERROR", "the backup target is too slow for the writes");
  }

  /** Aborts what is running. */
  end(): void {
    this.#ended.abort(new EngineError("CLOSED", "the node is closing or no longer leads"));
  }

  /** Waits for `upkeep`, but not for a full backup that follows once it has found a series. */
  async #upkeepOrBase(): Promise<void> {
    const { pending } = this.upkeep;
    if (pending === undefined) return;
    await new Promise<void>((resolve) => {
      this.#awaitingBase.add(resolve);
      void pending.then(() => {
        this.#awaitingBase.delete(resolve);
        resolve();
      });
    });
  }

  async #checked(): Promise<void> {
    await this.check();
    if (this.#failure !== undefined && !(this.#failure instanceof UnverifiedError))
      throw this.#failure;
  }

  #openTarget(): BackupTarget {
    const target = this.#setup.openTarget(this.#ended.signal);
    const write: BackupTarget["write"] = (name, ...content) => {
      this.#listings.uploading(name);
      return target.write(name, ...content);
    };
    return { ...target, write };
  }

  async #checkTarget(): Promise<void> {
    try {
      await this.#listings.check(this.#openTarget());
      this.#watchFailure = undefined;
    } catch (error) {
      const isNews = this.#watchFailure === undefined && !this.#ended.signal.aborted;
      this.#watchFailure = error as Error;
      if (isNews)
        this.#setup.logger.error(`cannot check the backups: ${this.#watchFailure.message}`);
    }
  }

  #isDue(nowMs: number): boolean {
    const { times, settings } = this.#setup;
    const { revision = 0, authRevision = 0 } = times.last ?? {};
    if (this.#dueAtMs === undefined) return revision + authRevision > 0;
    const isBroken = this.continuous !== undefined && this.continuous.base === undefined;
    if (isBroken && (this.#failure === undefined || this.#failure instanceof UnverifiedError))
      return true;
    const waitMs = this.#dueAtMs - nowMs;
    // A wait of more than one interval means that the clock has been set back.
    return waitMs <= 0 || waitMs > settings.backupIntervalMs;
  }

  async #attempt(): Promise<void> {
    const { settings, clock, logger } = this.#setup;
    const { signal } = this.#ended;
    const nowMs = clock.wallMs();
    const isDue = this.#isCheckAsked || this.#isDue(nowMs);
    this.#isCheckAsked = false;
    this.#tryingSinceMs ??= nowMs;
    try {
      const target = this.#openTarget();
      // Pieces are still uploaded while full backups fail, so they still need merging.
      if (this.#failure !== undefined) await this.#series.merge(target, signal);
      if (isDue) await this.#series.update(target, signal);
      await this.#series.merge(target, signal);
    } catch (error) {
      return this.#failed(error as Error);
    }
    if (this.#failure !== undefined) logger.info("backups work again");
    const { currentAtMs } = this.#series;
    this.#dueAtMs = currentAtMs && currentAtMs + settings.backupIntervalMs;
    this.#tryingSinceMs = undefined;
    this.#failure = undefined;
    if (isDue) this.#watchFailure = undefined;
    this.#isOverdue = false;
    this.#retries.reset();
  }

  #failed(error: Error): void {
    const { clock, logger, counters } = this.#setup;
    const { signal } = this.#ended;
    const isRepeated = this.#failure !== undefined;
    this.#failure = error;
    if (signal.aborted) return logger.info(`backup interrupted: ${signal.reason.message}`);
    // A closing node aborts its snapshots before it ends the tenure.
    if (isEngineError(error, "CLOSED")) return logger.info(`backup interrupted: ${error.message}`);
    // No piece is uploaded before a listing has succeeded, and trying one costs little.
    const isUrgent =
      this.continuous !== undefined && !this.continuous.base && !this.#series.hasListed;
    const delayMs = isUrgent
      ? Math.min(UPLOAD_RETRY_POLICY.maxMs, this.#setup.settings.backupLagMs / 2)
      : this.#retries.nextMs();
    this.#dueAtMs = clock.wallMs() + Math.min(delayMs, this.#setup.settings.backupIntervalMs);
    counters.failed++;
    if (isUrgent && isRepeated) return;
    logger.error(`backup failed, next attempt in ${delayMs} ms: ${error.message}`);
  }

  #checkOverdue(nowMs: number): void {
    const tryingSinceMs = this.#tryingSinceMs;
    if (tryingSinceMs === undefined || this.#isOverdue) return;
    const { backupIntervalMs } = this.#setup.settings;
    const { currentAtMs = tryingSinceMs - backupIntervalMs } = this.#series;
    const lateFromMs = currentAtMs + backupIntervalMs;
    if (nowMs - lateFromMs < backupIntervalMs) return;
    if (nowMs - tryingSinceMs < Math.min(backupIntervalMs, graceMsMax)) return;
    this.#isOverdue = true;
    const since = new Date(lateFromMs).toISOString();
    this.#setup.logger.error(`backup overdue: none has succeeded since one was due at ${since}`);
  }
}
