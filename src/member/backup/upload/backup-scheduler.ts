import { EngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { sleep } from "../../../base/timing/sleep.ts";
import type { BackupReport } from "../../../client/api/admin/cluster-admin.ts";
import type { Catalog } from "../catalog/stored-line.ts";
import { BackupKey } from "../format/backup-key.ts";
import type { ResolvedBackupSettings } from "../targets/backup-settings.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { BackedUpNode, BackupCounters } from "./backed-up-node.ts";
import { BackupTenure, type BackupTenureSetup } from "./backup-tenure.ts";
import { FollowerCheck } from "./follower-check.ts";
import { type Standing, standingOf } from "./standing.ts";
import { type AppliedState, WriteTimes } from "./write-times.ts";

export interface BackupSchedulerSetup {
  readonly node: BackedUpNode;
  readonly settings: ResolvedBackupSettings;
  readonly openTarget: (signal: AbortSignal, onRetry: () => void) => BackupTarget;
  readonly clock: Pick<Clock, "wallMs" | "nowMs" | "setTimer" | "keepProcess">;
  readonly logger: Logger;
  /** Reports writes that a stop has left behind. */
  readonly warnAtStop: (message: string) => void;
  /** Uploads nothing before `release`, because the store may turn out to be outdated. */
  readonly isHeld?: boolean;
}

/** A full backup that takes longer is left to the next leader, host or start, if pieces can wait. */
const fullBackupMsMax = 3_000;
/** Bounds the last upload, during which no other process can take over the directory. */
const lastUploadMsMax = 2_000;
/** How long a close waits for an aborted backup, whose file system may hang. */
const abortMsMax = 1_500;

/** Runs backups while the node leads, and finishes them when it stops. */
export class BackupScheduler {
  readonly counters: BackupCounters = {
    saved: 0,
    unchanged: 0,
    failed: 0,
    retries: 0,
    cleanupsFailed: 0,
    piecesSaved: 0,
    piecesMerged: 0,
    piecesFailed: 0,
    seriesBroken: 0,
    uploadedBytes: 0,
  };
  readonly #setup: BackupSchedulerSetup;
  readonly #tenureSetup: BackupTenureSetup;
  readonly #times: WriteTimes;
  #tenure: BackupTenure | undefined;
  #followerCheck: FollowerCheck | undefined;
  /** From `closing` on, the tenure outlasts the leadership, so that it can upload the last writes. */
  #state: "held" | "running" | "closing" | "closed";
  /** Whether the target has failed, or has been too slow, since the close began. */
  #hasGivenUp = false;

  constructor(setup: BackupSchedulerSetup) {
    const { counters } = this;
    this.#setup = setup;
    this.#state = setup.isHeld ? "held" : "running";
    this.#times = new WriteTimes(setup.clock);
    const key = new BackupKey(setup.settings.backupKey);
    const openTarget = (signal: AbortSignal) =>
      counting(
        setup.openTarget(signal, () => counters.retries++),
        counters,
      );
    this.#tenureSetup = { ...setup, key, times: this.#times, openTarget, counters };
  }

  /** Compares the store with a listing of the target. Call it while the scheduler is held. */
  async standing(catalog: Catalog, signal: AbortSignal): Promise<Standing> {
    const { node, key, openTarget } = this.#tenureSetup;
    await node.catchUp(signal);
    return await standingOf({ node, catalog, key, target: openTarget(signal) });
  }

  release(): void {
    if (this.#state === "held") this.#state = "running";
  }

  report(): BackupReport {
    if (this.#tenure !== undefined) return this.#tenure.report();
    const message = this.#followerCheck?.problem;
    const conflict = message !== undefined && { conflict: { isFork: false, message } };
    return { currentAtMs: undefined, failure: undefined, isOverdue: false, ...conflict };
  }

  /** Call after entries have been applied. */
  applied({ index, revision, authRevision }: AppliedState): void {
    this.#times.note(index, revision, authRevision, this.#setup.node.leads());
  }

  /** The first log entry that continuous backup needs. Before the first listing, it needs all. */
  get neededFrom(): number | undefined {
    if (this.#tenure !== undefined) return this.#tenure.continuous?.neededFrom;
    // A follower keeps a tail of the log anyway.
    return this.#setup.node.isAlone() ? 0 : undefined;
  }

  /** The clock time at which the next tick is needed. */
  get dueMs(): number {
    return this.#tenure?.uploads?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  /** The log index of the newest change, if the target is not known to have all changes. */
  get unsavedIndex(): number | undefined {
    return this.#leading()?.continuous?.pending && this.#times.last?.index;
  }

  tick(): void {
    if (this.#state !== "running") return;
    const tenure = this.#leading();
    tenure?.tick();
    if (tenure !== undefined || this.#setup.node.isAlone()) return this.#endFollowerCheck();
    this.#followerCheck ??= new FollowerCheck(this.#tenureSetup);
    this.#followerCheck.tick(this.#times.last?.revision ?? 0);
  }

  #endFollowerCheck(): void {
    this.#followerCheck?.end();
    this.#followerCheck = undefined;
  }

  /**
   * Starts an upload before `backupLagMs` asks for one, and returns whether the target still lacks
   * a change. A failed upload keeps its backoff, and `report` has the reason. @internal
   */
  hurry(): boolean {
    const { continuous, uploads } = this.#leading() ?? {};
    if (continuous?.pending === undefined || uploads === undefined) return false;
    const { flight, failure } = uploads;
    if (flight.pending === undefined && failure === undefined) void flight.run();
    return true;
  }

  /** See `ClusterAdmin.backUp`. Resolves to a revision that can be restored. */
  async backUp(isFull: boolean, signal: AbortSignal): Promise<number> {
    const { node } = this.#setup;
    const tenure = this.#leading();
    if (tenure === undefined) throw new EngineError("NOT_LEADER", "only the leader takes backups");
    const { revision } = await node.catchUp(signal);
    // A series cannot be restored to a revision before its first backup.
    return Math.max(revision, await tenure.backUp(isFull));
  }

  /**
   * Spends up to `waitMs` on uploading the writes so far, while the node still serves. A full backup
   * that is due gets some time too, or a program that runs only briefly would never take one.
   */
  async close(waitMs: number): Promise<void> {
    const tenure = this.#leading();
    if (this.#state === "running") this.#state = "closing";
    if (tenure === undefined) return;
    const { clock } = this.#setup;
    const fullByMs = clock.nowMs() + Math.min(waitMs, fullBackupMsMax);
    const checked = tenure.check();
    await this.#upload(tenure, waitMs);
    await this.#within(checked, fullByMs - clock.nowMs());
  }

  /** Uploads the writes so far for a program that ends without `close`, or warns. */
  async beforeExit(waitMs: number): Promise<void> {
    const tenure = this.#leading();
    if (tenure === undefined) return;
    await this.#upload(tenure, waitMs);
    this.#warnIfBehind(tenure);
  }

  /** Uploads what was applied since `close`. Call when the node has stopped serving. */
  async finish(): Promise<void> {
    const tenure = this.#tenure;
    const isOrderly = this.#state === "closing";
    if (isOrderly && !this.#hasGivenUp && tenure?.continuous?.pending !== undefined) {
      await this.#within(tenure.uploads?.flight.run(), lastUploadMsMax);
    }
    if (tenure !== undefined) this.#warnIfBehind(tenure);
    this.abort();
    const running = [
      tenure?.upkeep.pending,
      tenure?.watch.pending,
      tenure?.uploads?.flight.pending,
    ];
    await this.#within(Promise.all(running), abortMsMax);
  }

  /** Aborts what is running, and starts no more. */
  abort(): void {
    this.#state = "closed";
    this.#tenure?.end();
    this.#endFollowerCheck();
  }

  #leading(): BackupTenure | undefined {
    if (this.#state === "held" || this.#state === "closed") return undefined;
    if (this.#state === "closing") return this.#tenure;
    if (this.#setup.node.leads()) {
      this.#tenure ??= new BackupTenure(this.#tenureSetup);
    } else {
      this.#tenure?.end();
      this.#tenure = undefined;
    }
    return this.#tenure;
  }

  async #upload(tenure: BackupTenure, waitMs: number): Promise<void> {
    if (tenure.continuous === undefined) return;
    this.#hasGivenUp = true;
    // The tenure has logged the failure, and `#warnIfBehind` says what is lost.
    const uploaded = tenure.flush().then(
      () => (this.#hasGivenUp = false),
      () => undefined,
    );
    await this.#within(uploaded, waitMs);
  }

  #warnIfBehind(tenure: BackupTenure): void {
    if (tenure.continuous?.pending === undefined) return;
    const { lagMs, failure = "closeTimeoutMs has run out" } = tenure.report();
    const writes =
      lagMs === undefined ? "writes" : `the writes of the last ${Math.ceil(lagMs / 1_000)} s`;
    this.#setup.warnAtStop(
      `stopping although ${writes} up to revision ${this.#times.last?.revision} may not be backed ` +
        `up (${failure}); keep the data directory, whose next start uploads them`,
    );
  }

  async #within(work: Promise<unknown> | undefined, timeoutMs: number): Promise<void> {
    const done = new AbortController();
    const timeout = sleep(this.#setup.clock, Math.max(0, timeoutMs), { signal: done.signal });
    await Promise.race([work, timeout]);
    done.abort();
  }
}

/** Counts the bytes that are written to `target`. */
function counting(target: BackupTarget, counters: BackupCounters): BackupTarget {
  async function* counted(pieces: AsyncIterable<Uint8Array>) {
    for await (const piece of pieces) {
      counters.uploadedBytes += piece.length;
      yield piece;
    }
  }
  return {
    describe: (name) => target.describe(name),
    list: (after) => target.list(after),
    write: (name, pieces, bytes) => target.write(name, counted(pieces), bytes),
    read: (name) => target.read(name),
    remove: (name) => target.remove(name),
    removeUnfinished: (isOurs) => target.removeUnfinished(isOurs),
  };
}
