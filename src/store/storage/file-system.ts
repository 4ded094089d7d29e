/**
 * All disk operations that storage uses. Production uses `nodeFileSystem`, while simulations and
 * tests use `SimulatedDisk`. Paths are joined with "/".
 *
 * Errors carry the system error name in `code` (`ENOENT`, `ENOSPC`, `EIO` …). Only operations
 * documented as durable survive a power loss.
 */
export interface FileSystem {
  /** Opens a file. Rejects with `ENOENT` if it does not exist and `access` is not `create`. */
  open(path: string, options: OpenFileOptions): Promise<FileHandle>;
  /**
   * Opens a file for reads that block the thread. Without this method, the store stays in memory.
   * @internal
   */
  openBlocking?(path: string): BlockingFile;
  /**
   * Atomically replaces `to`, which may be in another directory. Durable after `syncDirectory` on
   * either directory. A power loss before then leaves the file under one of the two names.
   */
  rename(from: string, to: string): Promise<void>;
  /** Deletes a file. Durable after `syncDirectory`. */
  unlink(path: string): Promise<void>;
  /** Lists a directory's entries, in no particular order. */
  readdir(path: string): Promise<readonly string[]>;
  /** Creates a directory and its parents, and makes it durable even if it already existed. */
  mkdir(path: string): Promise<void>;
  /** Durably removes an empty directory. */
  rmdir(path: string): Promise<void>;
  /** Returns `undefined` if `path` does not exist. */
  stat(path: string): Promise<FileStatus | undefined>;
  /**
   * Returns the space that this process can still use on the disk that holds `path`, or `undefined`
   * if the system does not report it. Synchronous, because it decides whether to admit a write.
   */
  freeBytes?(path: string): number | undefined;
  /** Makes creations, renames and removals in this directory durable. */
  syncDirectory(path: string): Promise<void>;
  /**
   * Locks a directory exclusively, even against callers in the same process. The lock lasts until
   * `release` or until the process exits for any reason.
   */
  lock(directory: string): Promise<LockOutcome>;
  /**
   * Binds all paths under a data directory to the directory that is currently at that location,
   * even if it is later deleted or renamed. The returned function unpins it, unless a lock taken in
   * the meantime keeps it pinned.
   */
  pin?(directory: string): Promise<() => void>;
}

export interface OpenFileOptions {
  /** `create` creates an empty file, truncating any existing one. */
  readonly access: "read" | "readWrite" | "create";
  /** Whether each write is durable when its promise resolves. */
  readonly durable: boolean;
  /** Whether a start goes on without waiting for the writes to this file. @internal */
  readonly isBackground?: boolean;
}

export interface FileHandle {
  /**
   * Reads `length` bytes into `target` at `targetOffset`. Reads fewer only at the end of the file.
   */
  read(target: Uint8Array, targetOffset: number, length: number, position: number): Promise<number>;
  /**
   * Writes all of `source[start, end)` at `position`. `source` must not change during the write.
   */
  write(source: Uint8Array, start: number, end: number, position: number): Promise<void>;
  /**
   * Like `write`, for a node without peers. It may block the thread if the disk has proved fast. All
   * files of a log pass the same `log` (rule: blocking-writes). @internal
   */
  writeLone?(source: Uint8Array, end: number, position: number, log: object): Promise<void>;
  /** Makes everything written so far durable. */
  sync(): Promise<void>;
  /** Throws `DATA_DIR_LOST` if this log file has been deleted, moved or replaced since it was opened. */
  assertLinked?(): void;
  /** Closes the file. Idempotent. */
  close(): Promise<void>;
}

/** A file that is read without the event loop. @internal */
export interface BlockingFile {
  /** Fills `target`, and returns the number of bytes. Reads fewer only at the end of the file. */
  read(target: Uint8Array, position: number): number;
  close(): void;
}

export interface FileStatus {
  readonly kind: "file" | "directory" | "other";
  readonly bytes: number;
  /** A value that survives a rename but not a copy, if the file system has one. */
  readonly origin?: string | undefined;
  /** Set if `origin` is only the change time, which `chown` and `chmod` advance. */
  readonly originIsChangeTime?: boolean | undefined;
  /** Weaker than `origin`: a copy may reuse the number of a deleted file. */
  readonly inode?: string | undefined;
}

export type LockOutcome =
  | { readonly kind: "locked"; readonly lock: DirectoryLock }
  /**
   * The lock is already held. `holder` describes the owner, if known; `isSelf` is true if the owner
   * is this process.
   */
  | { readonly kind: "held"; readonly holder: string | undefined; readonly isSelf?: boolean };

export interface DirectoryLock {
  /** Throws if the caller expected a store in this directory, and so must not create one. */
  assertMayCreate?(): void;
  /** Periodically checks that an open store's files still exist, until the lock is released. */
  watch?(store: WatchedStore): void;
  /** Releases the lock. Idempotent. */
  release(): Promise<void>;
}

export interface WatchedStore {
  /** Paths of the files that a restart needs besides the identity and the log. */
  snapshotFiles(): readonly string[];
  /** Called once, when the store must no longer be written to. */
  onLost(error: Error): void;
}

/** The outcome for a directory that another holder has locked. */
export type Held = Extract<LockOutcome, { kind: "held" }>;
