import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { Backoff } from "../../../base/timing/backoff.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { BackedUpNode, BackupCounters } from "./backed-up-node.ts";
import type { ContinuousBackup } from "./continuous-backup.ts";
import { PIECE_BYTES_MAX } from "./cut-piece.ts";
import { SingleFlight } from "./single-flight.ts";

export interface PieceUploadsSetup {
  readonly node: Pick<BackedUpNode, "logBytesAfter">;
  readonly continuous: ContinuousBackup;
  readonly lagMs: number;
  readonly openTarget: () => BackupTarget;
  readonly signal: AbortSignal;
  readonly clock: Pick<Clock, "nowMs">;
  readonly logger: Logger;
  readonly counters: BackupCounters;
}

export const UPLOAD_RETRY_POLICY = { firstMs: 500, maxMs: 10_000 };
/** A busy store uploads early, so that the log need not keep much for it. */
const backlogBytesMax = 4 * PIECE_BYTES_MAX;
const measureEveryMs = 100;

/** Decides when to upload pieces. A write waits for half of the allowed lag at most. */
export class PieceUploads {
  /** Why the last attempt failed. */
  failure: Error | undefined;
  /** The clock time of the next upload, as of the last tick. */
  dueMs = Number.POSITIVE_INFINITY;
  readonly flight = new SingleFlight(() => this.#attempt());
  readonly #setup: PieceUploadsSetup;
  readonly #retries = new Backoff(UPLOAD_RETRY_POLICY);
  #retryMs = Number.NEGATIVE_INFINITY;
  #measuredMs = Number.NEGATIVE_INFINITY;

  constructor(setup: PieceUploadsSetup) {
    this.#setup = setup;
  }

  tick(): void {
    const { continuous, lagMs, clock } = this.#setup;
    const { pending, base } = continuous;
    this.dueMs = Number.POSITIVE_INFINITY;
    if (pending === undefined || base === undefined || this.flight.pending !== undefined) return;
    const nowMs = clock.nowMs();
    const isUrgent = pending.sinceMs === undefined || this.#hasBacklog(nowMs);
    const dueMs = Math.max(this.#retryMs, isUrgent ? nowMs : pending.sinceMs + lagMs / 2);
    if (dueMs > nowMs) this.dueMs = dueMs;
    else void this.flight.run();
  }

  #hasBacklog(nowMs: number): boolean {
    const { node, continuous } = this.#setup;
    if (nowMs - this.#measuredMs < measureEveryMs) return false;
    this.#measuredMs = nowMs;
    return node.logBytesAfter(continuous.neededFrom ?? 0) >= backlogBytesMax;
  }

  async #attempt(): Promise<void> {
    const { continuous, openTarget, signal, clock, logger, counters } = this.#setup;
    try {
      await continuous.upload(openTarget(), signal);
      if (this.failure !== undefined) logger.info("continuous backup works again");
      this.failure = undefined;
      this.#retries.reset();
      this.#retryMs = Number.NEGATIVE_INFINITY;
    } catch (error) {
      const isFirst = this.failure === undefined;
      this.failure = error as Error;
      if (signal.aborted) return;
      this.#retryMs = clock.nowMs() + this.#retries.nextMs();
      counters.piecesFailed++;
      if (isFirst)
        logger.error(`continuous backup failed and keeps trying: ${this.failure.message}`);
    }
  }
}
