import { existsSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import { type Logger, silentLogger } from "../../../base/ports/logger.ts";
import { LOCK_NAME, lockedError } from "../directory/data-directory.ts";
import type { FileSystem, LockOutcome } from "../file-system.ts";
import { giveTo, ownerBesidesRoot } from "./data-owner.ts";
import { findHolder, lockDirectory } from "./directory-lock.ts";
import { DirectoryMonitor } from "./directory-monitor.ts";
import { type LocalSystem, localSystem } from "./local-system.ts";
import { freeBytes, nodeFileSystem, openBlocking } from "./node-file-system.ts";
import { type DirectoryRef, PinnedDirectory } from "./pinned-directory.ts";
import { PinnedFileSystem } from "./pinned-file-system.ts";

/** Options for how an engine claims its data directory. */
export interface DirectoryClaim {
  /**
   * The directory that this process has been using. If set, no other directory is opened or
   * created.
   */
  readonly directory?: DirectoryRef | undefined;
  /** Whether the directory must already hold a store. */
  readonly needsStore?: boolean | undefined;
  /** Whether the process has joined the store as a guest, but has yet to finish its start. */
  readonly isStarting?: boolean | undefined;
  /** Marks the holder as short-lived, like a CLI command. Called when an engine wants the lock. */
  readonly onYield?: (() => void) | undefined;
}

interface Pinned {
  readonly directory: PinnedDirectory;
  readonly files: PinnedFileSystem;
}

/**
 * A local data directory, as seen by the process that opens it. `fileSystem` is pinned to the
 * directory while it is locked, or for longer if the caller pins it. The constructor does no I/O.
 */
export class OwnedDirectory {
  /** The absolute path, with symbolic links unresolved. */
  readonly path: string;
  readonly fileSystem: FileSystem;
  readonly #claim: DirectoryClaim;
  readonly #logger: Logger;
  #pinning: Promise<Pinned> | undefined;
  #pinned: Pinned | undefined;
  #pins = 0;
  #monitor: DirectoryMonitor | undefined;

  constructor(path: string, claim: DirectoryClaim = {}, logger: Logger = silentLogger) {
    this.path = resolve(path);
    this.#claim = claim;
    this.#logger = logger;
    const files = () => this.#pinned?.files ?? nodeFileSystem;
    this.fileSystem = {
      open: async (file, options) => await this.#pinnedFiles().open(file, options),
      rename: async (from, to) => await this.#pinnedFiles().rename(from, to),
      unlink: async (file) => await this.#pinnedFiles().unlink(file),
      readdir: (directory) => files().readdir(directory),
      mkdir: (directory) => this.#pinned?.files.mkdir(directory) ?? this.#create(directory),
      rmdir: (directory) => files().rmdir(directory),
      stat: (file) => files().stat(file),
      openBlocking: (file) => openBlocking(this.#stillPinned().directory.resolve(file)),
      freeBytes: (file) => this.#freeBytes(file),
      syncDirectory: (directory) => files().syncDirectory(directory),
      lock: (directory) => this.#lock(directory),
      pin: () => this.pin(),
    };
  }

  /** Files and sockets, bound to the directory while it is pinned. */
  get system(): LocalSystem {
    return this.#pinned?.directory.system ?? localSystem;
  }

  /** Returns a path that reaches `path` in the pinned directory, even if that has been moved. */
  resolve(path: string): string {
    return this.#pinned?.directory.resolve(path) ?? path;
  }

  get realPath(): string {
    return this.#pinned?.directory.realPath ?? this.path;
  }

  /** Set while the directory is locked. */
  get monitor(): DirectoryMonitor | undefined {
    return this.#monitor;
  }

  /** Pins the directory, which must exist, until the returned function is called. */
  async pin(): Promise<() => void> {
    this.#pins += 1;
    let isPinned = true;
    const unpin = (): void => {
      if (!isPinned) return;
      isPinned = false;
      this.#pins -= 1;
      if (this.#pins > 0) return;
      this.#pinned?.directory.close();
      this.#pinned = undefined;
      this.#pinning = undefined;
    };
    try {
      this.#pinning ??= this.#open();
      this.#pinned = await this.#pinning;
      return unpin;
    } catch (error) {
      unpin();
      throw error;
    }
  }

  /**
   * Throws `DATA_DIR_LOCKED` if the pinned directory has a live holder. Otherwise, only locking it
   * shows whether it is free.
   */
  async refuseIfHeld(): Promise<void> {
    const path = `${this.path}/${LOCK_NAME}`;
    if ((await this.fileSystem.stat(path))?.kind !== "directory") return;
    const held = await findHolder(path, { system: this.system, onYield: this.#claim.onYield });
    if (held !== undefined) throw lockedError(this.path, held);
  }

  /** Throws after release, so that a late operation cannot touch whatever is now at the path. */
  /** A timer asks for this, and must not throw. The next write reports a lost directory. */
  #freeBytes(file: string): number | undefined {
    try {
      return freeBytes(this.resolve(file));
    } catch (error) {
      if (isEngineError(error, "DATA_DIR_LOST")) return undefined;
      throw error;
    }
  }

  #pinnedFiles(): PinnedFileSystem {
    return this.#stillPinned().files;
  }

  #stillPinned(): Pinned {
    if (this.#pinned === undefined) throw new EngineError("CLOSED", `${this.path} is closed`);
    return this.#pinned;
  }

  async #open(): Promise<Pinned> {
    const directory = await PinnedDirectory.open(this.path, this.#claim.directory);
    const files = new PinnedFileSystem(directory, (error) => this.#monitor?.fail(error));
    return { directory, files };
  }

  /**
   * Creates the directory. If root creates it inside another user's directory, that user becomes
   * its owner.
   */
  async #create(path: string): Promise<void> {
    if (this.#claim.directory !== undefined) return;
    const missing: string[] = [];
    let parent = path;
    for (; !existsSync(parent) && parent !== dirname(parent); parent = dirname(parent)) {
      missing.push(parent);
    }
    await nodeFileSystem.mkdir(path);
    const owner = missing.length === 0 ? undefined : ownerBesidesRoot(parent);
    for (const created of missing) giveTo(owner, created);
  }

  async #lock(path: string): Promise<LockOutcome> {
    const unpin = await this.pin();
    const { directory, files } = this.#pinned!;
    const { system } = directory;
    let monitor: DirectoryMonitor | undefined;
    try {
      // A repair builds its result in a subdirectory, which the outer lock already covers.
      if (path !== `${this.path}/${LOCK_NAME}`) return await lockDirectory(path, { system });
      const { onYield, needsStore = false } = this.#claim;
      const options = { system, onYield, takeKernelLock: () => directory.lock() };
      const outcome = await lockDirectory(path, options);
      if (outcome.kind === "held") return outcome;
      const onReleased = (): void => {
        if (this.#monitor === monitor) this.#monitor = undefined;
        unpin();
      };
      const [lock, logger] = [outcome.lock, this.#logger];
      monitor = new DirectoryMonitor({ directory, files, lock, needsStore, logger, onReleased });
      this.#monitor = monitor;
      return { kind: "locked", lock: monitor };
    } finally {
      if (monitor === undefined) unpin();
    }
  }
}
