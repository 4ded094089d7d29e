import { EngineError } from "../../base/errors.ts";
import { checkOptionNames } from "../../base/unknown-option.ts";
import type { SnapshotLabel } from "../../raft/message.ts";
import type {
  NodeIdentity,
  OpenedStorage,
  OpenStorageOptions,
  StorageEngine,
} from "../../raft/ports/storage-engine.ts";
import { claimDirectory } from "./directory/data-directory.ts";
import { finishExchange } from "./directory/exchange.ts";
import { pathDamage } from "./directory/file-kinds.ts";
import {
  DIRECTORY_FORMAT,
  type IdentityFile,
  readIdentityFile,
  SNAPSHOT_FORMAT,
  writeIdentity,
} from "./directory/identity-file.ts";
import { StartFile } from "./directory/start-file.ts";
import type { DirectoryLock } from "./file-system.ts";
import { createLog } from "./log/create-log.ts";
import { type FileLog, openFileLog } from "./log/file-log.ts";
import type { LogContext } from "./log/log-context.ts";
import type { LogCounters } from "./log/log-counters.ts";
import type { CoveringSnapshot } from "./log/reconcile-snapshot.ts";
import { type FilePageStore, openPageStore } from "./pages/file-page-store.ts";
import { listPageFiles } from "./pages/find-checkpoint.ts";
import { finishCheckpoint } from "./pages/finish-checkpoint.ts";
import type { PageContext } from "./pages/page-context.ts";
import { type FileSnapshotStore, openSnapshotStore } from "./snapshots/file-snapshot-store.ts";
import { refuseOrphans } from "./snapshots/find-snapshots.ts";
import type { SnapshotContext } from "./snapshots/snapshot-context.ts";
import { checksumName, snapshotName } from "./snapshots/snapshot-name.ts";
import { isNoSpace } from "./storage-errors.ts";
import { type FileStorageOptions, resolveOptions, STORAGE_DEFAULTS } from "./storage-options.ts";

const optionNames = [
  ...Object.keys(STORAGE_DEFAULTS),
  ...["directory", "fileSystem", "clock", "crc32", "sha256", "randomBytes"],
  ...["snapshotSyncBytes", "segmentBytesMin"],
];

/**
 * A data directory on a file system, containing `identity.json`, `lock/`, `log/`, `pages/` and `snapshots/`.
 * The constructor does no I/O. `nodeFileStorage` creates one on the real file system.
 *
 * A crash at any point in the first `open` leaves a directory that opens next time. The identity is
 * written last, and without it everything else is recreated.
 */
export class FileStorage implements StorageEngine {
  readonly #context: LogContext;
  readonly #snapshotContext: SnapshotContext;
  readonly #pageContext: PageContext;
  readonly #directory: string;

  /** Throws `INVALID_REQUEST` if an option is out of range. */
  constructor(options: FileStorageOptions) {
    checkOptionNames("FileStorage", options, optionNames);
    this.#directory = options.directory;
    const { log, snapshots, pages } = resolveOptions(options);
    this.#pageContext = pages;
    this.#context = log;
    this.#snapshotContext = snapshots;
  }

  /** Live counters for the log since it was opened. */
  get logCounters(): Readonly<LogCounters> {
    return this.#context.counters;
  }

  /**
   * Locks the directory, recovers its log and reconciles the log with the newest snapshot.
   * Initializes the directory if it is new. Rejects with `DATA_DIR_LOCKED`, `DATA_CORRUPTION`,
   * `VERSION_MISMATCH`, `INVALID_REQUEST` (the directory holds unrelated files), `DISK_FULL`,
   * `STORAGE_PERMISSION_DENIED` or `STORAGE_IO_ERROR`.
   */
  async open(options: OpenStorageOptions): Promise<OpenedStorage> {
    const lock = await claimDirectory(this.#context.fileSystem, this.#directory);
    let opened: OpenedStorage | undefined;
    try {
      await finishExchange({ ...this.#context, directory: this.#directory });
      const file = (await this.#readIdentity()) ?? (await this.#create(options, lock));
      const { identity } = file;
      const onNotice = options.onNotice ?? (() => undefined);
      const snapshots = await openSnapshotStore(this.#snapshotContext, onNotice);
      const { pages, log } = await this.#recover(file, snapshots, options);
      // Record the incarnation last, so that a failed open is not counted.
      const starts = await this.#countStart(identity, onNotice, log);
      opened = new OpenedFileStorage({ identity, log, snapshots, pages, starts, lock });
      lock.watch?.({
        snapshotFiles: () => this.#filesOf(snapshots.newest, pages),
        onLost: (error) => log.fail(error),
      });
      return opened;
    } catch (error) {
      await (opened?.close() ?? lock.release());
      throw this.#asDiskFull(error);
    }
  }

  async #recover(
    file: IdentityFile,
    snapshots: FileSnapshotStore,
    options: OpenStorageOptions,
  ): Promise<Pick<OpenedParts, "pages" | "log">> {
    const pages = await this.#openPages(file, options, options.onNotice ?? (() => undefined));
    const log = await openFileLog(this.#context, options, newestOf(snapshots, pages));
    let isNewest = false;
    try {
      isNewest =
        !pages?.isConverted ||
        !(await finishCheckpoint(this.#pageContext, pages.listing, log.recovered));
    } finally {
      if (!isNewest) await log.close();
    }
    if (isNewest) return { pages, log };
    options.onNotice?.(
      `${this.#pageContext.directory} lacked its newest root; restored it from its copy`,
    );
    // That root has the highest number, so this happens only once.
    return await this.#recover(file, snapshots, options);
  }

  #usesPages({ usesPages }: OpenStorageOptions): boolean {
    return usesPages === true && this.#context.fileSystem.openBlocking !== undefined;
  }

  async #openPages(
    { identity, format }: IdentityFile,
    options: OpenStorageOptions,
    onNotice: (notice: string) => void,
  ): Promise<FilePageStore | undefined> {
    const context = this.#pageContext;
    const { fileSystem } = context;
    if (format === DIRECTORY_FORMAT) {
      if (fileSystem.openBlocking !== undefined) {
        return await openPageStore({ context, raiseFormat: undefined }, onNotice);
      }
      const message = `${this.#directory} has format 2, which a custom file system cannot read; use the default one`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    if (!this.#usesPages(options)) return undefined;
    const raised = { identity, format: DIRECTORY_FORMAT };
    const raiseFormat = () => writeIdentity(fileSystem, this.#directory, raised);
    return await openPageStore({ context, raiseFormat }, onNotice);
  }

  /** Returns the files from which a start would load the state, or a sample of the page files. */
  #filesOf(snapshot: SnapshotLabel | undefined, pages: FilePageStore | undefined): string[] {
    const isCovered = (pages?.newest?.index ?? -1) >= (snapshot?.lastIncluded.index ?? 0);
    if (isCovered && pages?.isConverted) return pages.samplePaths();
    if (snapshot === undefined) return [];
    const names = [snapshotName(snapshot.lastIncluded), checksumName(snapshot.lastIncluded)];
    return names.map((name) => `${this.#snapshotContext.directory}/${name}`);
  }

  async #countStart(
    { bootstrap, joinedAt, instanceId }: NodeIdentity,
    onNotice: (notice: string) => void,
    log: FileLog,
  ): Promise<StartFile | undefined> {
    try {
      const beganAlone = bootstrap.members.length === 1 && joinedAt === 0;
      const directory = this.#directory;
      return await StartFile.open({
        ...this.#context,
        directory,
        beganAlone,
        instanceId,
        onNotice,
      });
    } catch (error) {
      await log.close();
      throw error;
    }
  }

  #readIdentity(): Promise<IdentityFile | undefined> {
    return readIdentityFile(this.#context.fileSystem, this.#directory);
  }

  async #create(options: OpenStorageOptions, lock: DirectoryLock): Promise<IdentityFile> {
    lock.assertMayCreate?.();
    await refuseOrphans(this.#snapshotContext);
    const { root, pageFiles } = await listPageFiles(this.#pageContext, () => undefined);
    if (root !== undefined || pageFiles.length > 0) {
      const what = "it belongs to a node, but the directory's identity is lost";
      throw pathDamage(this.#pageContext.directory, what);
    }
    await createLog(this.#context);
    const identity = await options.createIdentity();
    const { fileSystem } = this.#context;
    const file = {
      identity,
      format: this.#usesPages(options) ? DIRECTORY_FORMAT : SNAPSHOT_FORMAT,
    };
    await writeIdentity(fileSystem, this.#directory, file);
    return file;
  }

  /** Reports a full disk as `DISK_FULL`, not as an I/O failure, because the stored data is safe. */
  #asDiskFull(error: unknown): unknown {
    if (!(error instanceof EngineError) || !isNoSpace(error.cause)) return error;
    const bytes = this.#context.segmentBytesMin;
    const message = `${this.#directory} has no space for a log segment of ${bytes} bytes: free some disk space`;
    return new EngineError("DISK_FULL", message, { cause: error.cause });
  }
}

/** Returns the newest snapshot or checkpoint in the form that log recovery needs. */
function newestOf(
  snapshots: FileSnapshotStore,
  pages: FilePageStore | undefined,
): CoveringSnapshot | undefined {
  const lastIncluded = snapshots.newest?.lastIncluded;
  const checkpoint = pages?.newest;
  if (checkpoint !== undefined && checkpoint.index >= (lastIncluded?.index ?? 0)) {
    // Its root was verified when the page store was opened.
    return { lastIncluded: checkpoint, verify: async () => undefined };
  }
  if (lastIncluded === undefined) return undefined;
  return { lastIncluded, verify: () => snapshots.verify(lastIncluded) };
}

interface OpenedParts {
  readonly identity: NodeIdentity;
  readonly log: FileLog;
  readonly snapshots: FileSnapshotStore;
  readonly pages: FilePageStore | undefined;
  readonly starts: StartFile | undefined;
  readonly lock: DirectoryLock;
}

class OpenedFileStorage implements OpenedStorage {
  readonly #parts: OpenedParts;
  #closing: Promise<void> | undefined;

  constructor(parts: OpenedParts) {
    this.#parts = parts;
  }

  get identity(): NodeIdentity {
    return this.#parts.identity;
  }

  get log(): FileLog {
    return this.#parts.log;
  }

  get snapshots(): FileSnapshotStore {
    return this.#parts.snapshots;
  }

  get pages(): FilePageStore | undefined {
    return this.#parts.pages;
  }

  get starts(): StartFile | undefined {
    return this.#parts.starts;
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const { log, snapshots, pages, starts, lock } = this.#parts;
    try {
      await Promise.all([log.close(), snapshots.close(), starts?.close()]);
      pages?.close();
    } finally {
      await lock.release();
    }
  }
}
