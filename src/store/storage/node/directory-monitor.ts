import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Timer } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { keepFileThread } from "../../../platform/threads/file-calls.ts";
import { filesSync } from "../../../platform/threads/files-sync.ts";
import { LOCK_NAME } from "../directory/data-directory.ts";
import { IDENTITY_NAME } from "../directory/identity-file.ts";
import type { DirectoryLock, WatchedStore } from "../file-system.ts";
import { atExit } from "./at-exit.ts";
import { type HeldLock, removeHolderSync } from "./held-lock.ts";
import { nodeClock } from "./node-clock.ts";
import { lostError, type PinnedDirectory } from "./pinned-directory.ts";
import type { PinnedFileSystem } from "./pinned-file-system.ts";
import { PinnedStore } from "./pinned-store.ts";

/**
 * The check interval: half of the two seconds within which an engine must stop after its directory
 * is deleted or moved.
 */
export const DIRECTORY_CHECK_MS = 1_000;

export interface MonitorSetup {
  readonly directory: PinnedDirectory;
  readonly files: PinnedFileSystem;
  readonly lock: HeldLock;
  readonly needsStore: boolean;
  readonly logger: Logger;
  readonly onReleased: () => void;
}

/**
 * Holds the lock of a pinned directory and checks the directory once a second. If a file needed for
 * a restart is gone, it stops the store. If only lock files are gone, it restores them.
 *
 * It polls because `fs.watch` would fire at every write and miss the move of a parent directory.
 */
export class DirectoryMonitor implements DirectoryLock {
  readonly #setup: MonitorSetup;
  readonly #lock: HeldLock;
  readonly #repairs = new Set<() => Promise<unknown>>();
  readonly #cancelExit: () => void;
  readonly #releaseThread: () => void;
  #store: WatchedStore | undefined;
  #identity: PinnedStore | undefined;
  #failure: Error | undefined;
  #timer: Timer | undefined;
  #repairing: Promise<void> | undefined;
  #hasWarned = false;
  #released: Promise<void> | undefined;

  constructor(setup: MonitorSetup) {
    this.#setup = setup;
    const { directory, lock } = setup;
    this.#lock = lock;
    const socket = `${directory.path}/${LOCK_NAME}/${lock.id}`;
    this.#cancelExit = atExit(() => removeHolderSync(directory.resolve(socket)));
    this.#releaseThread = keepFileThread((error) => {
      const effect = "writes may wait for the application's work in the thread pool of Node.js";
      setup.logger.warn(`cannot start a thread for file calls, so ${effect}`, { error });
    });
    this.#schedule();
  }

  /** The real path of the lock socket, for the main thread to clean up after a worker. */
  get lockSocket(): string {
    return `${this.#setup.directory.realPath}/${LOCK_NAME}/${this.#lock.id}`;
  }

  assertMayCreate(): void {
    const { needsStore, directory } = this.#setup;
    if (needsStore) throw lostError(`${directory.path}/${IDENTITY_NAME}`, { kind: "deleted" });
  }

  watch(store: WatchedStore): void {
    if (this.#failure !== undefined) throw this.#failure;
    this.#identity = new PinnedStore(this.#setup.directory);
    this.#store = store;
    this.#setup.files.addCompanionFiles();
  }

  /** Runs `repair` after each check, once the lock is known to be intact. */
  addRepair(repair: () => Promise<unknown>): void {
    this.#repairs.add(repair);
  }

  /** Stops the store. A `DATA_DIR_LOST` error also stops the guest processes that use it. */
  fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    if (isEngineError(error, "DATA_DIR_LOST")) this.#lock.announceLoss(error.message);
    this.#store?.onLost(error);
  }

  /** Stops the guest processes, whose takeover would meet the same damage. */
  announceDamage(message: string): void {
    this.#lock.announceLoss(message, "damaged");
  }

  release(): Promise<void> {
    this.#released ??= this.#release();
    return this.#released;
  }

  async #release(): Promise<void> {
    this.#timer?.cancel();
    // Check once more, so that no guest process takes over a store that was lost since the last
    // check.
    this.#check();
    this.#identity?.close();
    try {
      await this.#lock.release();
    } finally {
      this.#cancelExit();
      this.#releaseThread();
      this.#setup.onReleased();
    }
  }

  #schedule(): void {
    this.#timer = nodeClock.setTimer(DIRECTORY_CHECK_MS, () => {
      this.#check();
      if (this.#failure !== undefined) return;
      this.#schedule();
      this.#repairing ??= this.#repair().finally(() => {
        this.#repairing = undefined;
      });
    });
  }

  #check(): void {
    const { directory, files } = this.#setup;
    try {
      if (this.#identity === undefined) directory.assertInPlace();
      else this.#identity.assertUnchanged();
      files.assertLogLinked();
      for (const path of this.#store?.snapshotFiles() ?? []) {
        const isThere =
          filesSync.stat(directory.resolve(path), { throwIfNoEntry: false }) !== undefined;
        if (!isThere) throw lostError(path, { kind: "deleted" });
      }
    } catch (error) {
      if (isEngineError(error, "DATA_DIR_LOST")) this.fail(error);
      else this.#warn("cannot check the data directory", error);
    }
  }

  async #repair(): Promise<void> {
    const { directory, files, logger } = this.#setup;
    const lockDirectory = `${directory.path}/${LOCK_NAME}`;
    try {
      const hasFolder = filesSync.stat(directory.resolve(lockDirectory), { throwIfNoEntry: false });
      if (!hasFolder) await files.mkdir(lockDirectory);
      const state = await this.#lock.restore();
      if (this.#released !== undefined) return;
      if (typeof state === "object") return this.fail(takenError(directory.path, state.takenBy));
      if (state === "restored") {
        logger.warn(`files in ${lockDirectory} were deleted while in use, and have been restored`);
      }
      for (const repair of this.#repairs) await repair();
      this.#hasWarned = false;
    } catch (error) {
      this.#warn(`cannot restore the sockets in ${lockDirectory}`, error);
    }
  }

  /** Logs only the first of consecutive failures. The next check retries. */
  #warn(message: string, error: unknown): void {
    if (this.#hasWarned || this.#released !== undefined) return;
    this.#hasWarned = true;
    this.#setup.logger.warn(`${message}; retrying every second`, { error });
  }
}

function takenError(path: string, pid: number | undefined): EngineError {
  return new EngineError(
    "DATA_DIR_LOCKED",
    `process ${pid} opened ${path} after its lock files were deleted, so this engine has stopped; both ` +
      "may have written to the log: stop that process, and run 'd-engine repair'",
  );
}
