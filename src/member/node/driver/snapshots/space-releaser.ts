import { EngineError } from "../../../../base/errors.ts";
import type { Clock } from "../../../../base/ports/clock.ts";
import type { Logger } from "../../../../base/ports/logger.ts";
import { sleep } from "../../../../base/timing/sleep.ts";
import type { SnapshotLabel } from "../../../../raft/message.ts";
import type { LogStore } from "../../../../raft/ports/log-store.ts";
import type { SnapshotStore } from "../../../../raft/ports/snapshot-store.ts";
import type { Checkpoints } from "../checkpoints/checkpoints.ts";
import type { LogTap } from "../log-tap.ts";
import type { LogKeptFor, LogPurger } from "./log-purger.ts";
import type { SnapshotMaker } from "./snapshot-maker.ts";

export interface SpaceReleaserSetup {
  readonly log: LogStore;
  readonly snapshots: SnapshotStore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly logTap?: Pick<LogTap, "hurry"> | undefined;
  readonly maker: Pick<SnapshotMaker, "save">;
  readonly checkpoints?: Pick<Checkpoints, "isInEffect" | "index" | "compact"> | undefined;
  readonly purger: Pick<LogPurger, "purgeAll" | "mayPurge" | "keptFor">;
}

/** How long to wait until continuous backup has uploaded the entries that it holds. */
const backupWaitMs = 5_000;
const pollMs = 50;
const pieceBytes = 256 * 1024;

/**
 * Returns disk space to the file system when an operator asks for it, or the disk is full. Every step
 * is one that a node also takes otherwise, so a crash between any two loses nothing (rule: log-replay).
 */
export class SpaceReleaser {
  readonly #setup: SpaceReleaserSetup;
  /** Settles when the latest run has ended, and never rejects. */
  #ended: Promise<unknown> = Promise.resolve();
  /** The run that has not begun, which all new callers share. */
  #next: Promise<LogKeptFor | undefined> | undefined;
  /** The checkpoint up to which the log was last released, since the disk became full. */
  #releasedIndex: number | undefined;
  #isReleasingLog = false;
  #closed = false;

  constructor(setup: SpaceReleaserSetup) {
    this.#setup = setup;
  }

  /** Resolves with the reason why some of the covered log had to stay, if there is one. */
  release(): Promise<LogKeptFor | undefined> {
    if (this.#next !== undefined) return this.#next;
    const run = this.#ended.then(() => {
      this.#next = undefined;
      return this.#run();
    });
    this.#next = run;
    this.#ended = Promise.allSettled([run]);
    return run;
  }

  /** Releases only the log, after `save` has made the applied state durable without it. */
  replaceLog(save: () => Promise<unknown>): Promise<void> {
    const run = this.#ended.then(async () => {
      await this.#shrink();
      await save();
      await this.#releaseLog();
    });
    this.#ended = Promise.allSettled([run]);
    return run;
  }

  /** Call it periodically. On a full disk, the log keeps no spare files and no unneeded tail. */
  check(isDiskFull: boolean): void {
    const { checkpoints, purger, logger } = this.#setup;
    if (!isDiskFull) this.#releasedIndex = undefined;
    if (!isDiskFull || !checkpoints?.isInEffect || this.#isReleasingLog || this.#closed) return;
    if (this.#releasedIndex === checkpoints.index && !purger.mayPurge) return;
    this.#releasedIndex = checkpoints.index;
    this.#isReleasingLog = true;
    this.#ended = this.#ended
      .then(() => this.#releaseLog())
      .catch((error: unknown) => {
        // The next checkpoint brings another attempt.
        if (!this.#closed) logger.warn(`shrinking the log failed: ${String(error)}`, { error });
      })
      .finally(() => {
        this.#isReleasingLog = false;
      });
  }

  /** Resolves once no file is in use. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#ended;
  }

  async #run(): Promise<LogKeptFor | undefined> {
    const { snapshots, maker, purger, checkpoints } = this.#setup;
    // This makes room for the snapshot, and sends the writes that follow it to another segment.
    await this.#shrink();
    if (checkpoints?.isInEffect) {
      await checkpoints.compact();
    } else {
      await this.#verify(await maker.save());
      await snapshots.removeOlder?.();
    }
    await this.#awaitBackup();
    await this.#releaseLog();
    return purger.keptFor;
  }

  async #releaseLog(): Promise<void> {
    const { purger } = this.#setup;
    await purger.purgeAll();
    await this.#shrink();
    // On a full disk, the log could leave its segment only now.
    await purger.purgeAll();
    await this.#shrink();
  }

  async #shrink(): Promise<void> {
    this.#checkOpen();
    await this.#setup.log.shrink?.();
    this.#checkOpen();
  }

  /** The snapshot becomes the only copy of the data, and may be an old file if nothing has changed. */
  async #verify(saved: SnapshotLabel): Promise<void> {
    const { snapshots } = this.#setup;
    const file = await snapshots.open((snapshots.newest ?? saved).lastIncluded);
    try {
      for await (const _ of file.pieces(pieceBytes)) this.#checkOpen();
    } finally {
      await file.close();
    }
  }

  /** A backup that has caught up still holds its last entry, from which the next start continues. */
  async #awaitBackup(): Promise<void> {
    const { clock, purger, logTap } = this.#setup;
    for (let ms = 0; ms < backupWaitMs; ms += pollMs) {
      if (!logTap?.hurry?.() || purger.keptFor !== "backup") return;
      this.#checkOpen();
      await sleep(clock, pollMs);
    }
  }

  #checkOpen(): void {
    if (this.#closed) throw new EngineError("CLOSED", "the engine closed during the compaction");
  }
}
