import {
  EngineError,
  type Entry,
  invariant,
  LOG_ORIGIN,
  type LogIndex,
  type SnapshotStore,
} from "@d-engine/core";
import { claimDirectory, LOG_NAME, SNAPSHOTS_NAME } from "../directory/data-directory.js";
import { dataFiles, finishedFiles } from "../directory/data-files.js";
import {
  EXCHANGE_NAME,
  exchangeFiles,
  isOfExchange,
  newKeptName,
  PREPARED_NAME,
} from "../directory/exchange.js";
import { IDENTITY_NAME } from "../directory/identity-file.js";
import { removeTree } from "../directory/remove-tree.js";
import type { DirectoryLock } from "../file-system.js";
import { padToSector } from "../format/log-format.js";
import { dataCorruption, type FileDamage, naming } from "../storage-errors.js";
import {
  type FileStorageOptions,
  resolveOptions,
  type StorageContexts,
} from "../storage-options.js";
import { clearExchange } from "./clear-exchange.js";
import { type DirectoryFindings, findingsOf } from "./directory-findings.js";
import { entriesOf } from "./read-entries.js";
import { fromNewestSnapshot, type ReadableState } from "./readable-state.js";
import { type ReadOnlyLog, stateLog } from "./state-log.js";
import { surveyLog } from "./survey-log.js";
import { type RootSurvey, surveyRoot } from "./survey-root.js";
import { snapshotsToRead, surveySnapshots, withDamagedSnapshot } from "./survey-snapshots.js";
import { writeLogAnew } from "./write-log-anew.js";

/**
 * A data directory that may be damaged, taken for this caller alone. Examining changes nothing.
 * Every repair sets files aside in the directory itself, in `damaged-TIME/`, and is done as a whole
 * or not at all, whatever ends the process (`exchange.ts`).
 */
export class DirectoryRepair {
  /** Whether a repair that was interrupted has been finished now. */
  readonly hasFinished: boolean;
  readonly #options: FileStorageOptions;
  readonly #contexts: StorageContexts;
  readonly #lock: DirectoryLock;
  readonly #root: RootSurvey;
  readonly #rejectedBatches: FileDamage[] = [];
  #findings: DirectoryFindings;
  /** Whether `prepared/` holds only what this repair wrote, and nothing depends on it yet. */
  #ownsPrepared = false;

  private constructor(
    options: FileStorageOptions,
    contexts: StorageContexts,
    parts: {
      readonly findings: DirectoryFindings;
      readonly root: RootSurvey;
      readonly lock: DirectoryLock;
    },
  ) {
    this.#options = options;
    this.#contexts = contexts;
    this.#findings = parts.findings;
    this.#root = parts.root;
    this.hasFinished = parts.root.finished !== undefined;
    this.#lock = parts.lock;
  }

  /** Changes with `rejectEntry` and `rejectSnapshot`. */
  get findings(): DirectoryFindings {
    return this.#findings;
  }

  /** `findings.state` as a start would load it: from the newest snapshot that is part of it. */
  get stateToLoad(): ReadableState | undefined {
    const { state, snapshots } = this.#findings;
    return state && fromNewestSnapshot(state, snapshots.good);
  }

  /** The segment size for a replacement log: that of the largest segment, so that every entry fits. */
  get segmentBytes(): number {
    const segments = this.#findings.log.stretches.flatMap(({ map }) => map?.segments ?? []);
    const sizes = segments.map(({ bytes }) => padToSector(bytes));
    if (sizes.length === 0) return this.#contexts.log.segmentBytes;
    return Math.max(segmentBytesMin, this.#options.segmentBytes ?? 0, ...sizes);
  }

  /** Absolute path of the data directory. */
  get directory(): string {
    return this.#options.directory;
  }

  /**
   * Reads everything in the directory. Rejects with `INVALID_REQUEST` where there is no data
   * directory, `DATA_DIR_LOCKED` while a process has it open, `VERSION_MISMATCH` for a newer format.
   */
  static async open(options: FileStorageOptions): Promise<DirectoryRepair> {
    const contexts = resolveOptions(options);
    const { directory, fileSystem } = options;
    const status = await naming("reading", directory, () => fileSystem.stat(directory));
    if (status?.kind !== "directory") throw noData(directory);
    const lock = await claimDirectory(fileSystem, directory);
    try {
      const root = await surveyRoot(options);
      const exchange = `${directory}/${EXCHANGE_NAME}`;
      const isStuck = root.damages.some(({ path }) => path === exchange);
      if (!isStuck && (await dataFiles(options)).length === 0) {
        throw noData(directory, root.finished?.keptIn);
      }
      const snapshots = await surveySnapshots(contexts.snapshots);
      const findings = await findingsOf(contexts, root, snapshots, await surveyLog(contexts.log));
      return new DirectoryRepair(options, contexts, { findings, root, lock });
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  /** The snapshot that a state begins with, if it does with one. */
  snapshots({ snapshot }: ReadableState): SnapshotStore {
    return snapshotsToRead(this.#contexts.snapshots, snapshot === undefined ? [] : [snapshot]);
  }

  /** The entries of a state behind its snapshot, in order. */
  entries({ snapshot, parts }: ReadableState): AsyncGenerator<readonly Entry[]> {
    return entriesOf(this.#contexts.log, snapshot?.lastIncluded ?? LOG_ORIGIN, parts);
  }

  /** The same entries as a log that a node can recover from. */
  log(state: ReadableState): ReadOnlyLog {
    return stateLog(this.#contexts.log, this.#findings.log, state);
  }

  /**
   * Counts the batch that holds entry `index` of `state` as damaged, because the entry cannot be
   * applied. Reads the log again, which invalidates all earlier states.
   */
  async rejectEntry(state: ReadableState, index: LogIndex, what: string): Promise<void> {
    const location = this.log(state).locationOf(index);
    invariant(location !== undefined, `entry ${index} is not part of the state`);
    this.#rejectedBatches.push(dataCorruption(location.path, location.offset, what));
    const { log: before, snapshots } = this.#findings;
    const log = await surveyLog(this.#contexts.log, this.#rejectedBatches);
    this.#findings = await findingsOf(this.#contexts, this.#root, snapshots, log);
    for (const { file } of before.files) await file.close();
  }

  /** Counts the snapshot that `state` begins with as damaged, because it cannot be loaded. */
  async rejectSnapshot({ snapshot }: ReadableState, what: string): Promise<void> {
    const { log, snapshots: before } = this.#findings;
    invariant(snapshot !== undefined && before.good.includes(snapshot), "not a good snapshot");
    const snapshots = withDamagedSnapshot(this.#contexts.snapshots, before, snapshot, what);
    this.#findings = await findingsOf(this.#contexts, this.#root, snapshots, log);
  }

  /** Every entry that can be read, in the order in which they were written: some more than once. */
  async *everyEntry(): AsyncGenerator<readonly Entry[]> {
    for (const { map, isPlaced } of this.findings.log.stretches) {
      if (map === undefined || !isPlaced) continue;
      yield* entriesOf(this.#contexts.log, map.base, [{ map, upTo: map.last.index }]);
    }
  }

  /**
   * Whether `mend` loses nothing. A member of a cluster that may have forgotten its vote could give
   * it a second time (I1), and make two leaders of one term; for a node that is alone a vote is nothing.
   */
  canMend(isAlone: boolean): boolean {
    const { damages, identity, state, log } = this.findings;
    if (damages.length === 0 || identity === undefined || state?.isComplete !== true) return false;
    const knowsVote = log.stretches.at(-1)?.knowsHardState === true;
    return isAlone || log.damages.length === 0 || knowsVote;
  }

  /**
   * Takes the damaged files away from a state that is complete without them. Where the log is
   * damaged it is written anew from the snapshot on. Gives the name of what was set aside.
   */
  async mend(options: { readonly isAlone: boolean }): Promise<string> {
    const { identity, state, log, snapshots } = this.findings;
    if (!this.canMend(options.isAlone) || identity === undefined || state === undefined) {
      const message = `${this.#options.directory} cannot be mended without a loss`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    const away = snapshots.damaged.flatMap(({ names }) =>
      names.map((name) => `${SNAPSHOTS_NAME}/${name}`),
    );
    const keptIn = await this.#begin();
    let take: readonly string[] = [];
    if (log.damages.length > 0) {
      const prepared = { ...this.#prepared, segmentBytes: this.segmentBytes };
      await writeLogAnew(prepared, { identity, log, state, entries: this.entries(state) });
      take = (await finishedFiles(prepared)).filter((path) => path.startsWith(`${LOG_NAME}/`));
      const old = await dataFiles(this.#options);
      away.push(...old.filter((path) => path.startsWith(`${LOG_NAME}/`)));
    }
    return this.#exchange(keptIn, away, take);
  }

  /** Sets everything aside: the directory is as good as new. Gives the name of what was. */
  async reset(): Promise<string> {
    return this.#exchange(await this.#begin(), await dataFiles(this.#options), []);
  }

  /**
   * Sets everything aside and puts in its place the data directory that `make` makes at the path it
   * is given. Gives the name of what was set aside.
   */
  async replace(make: (directory: string) => Promise<void>): Promise<string> {
    const keptIn = await this.#begin();
    const prepared = this.#prepared;
    await make(prepared.directory);
    return this.#exchange(keptIn, await dataFiles(this.#options), await finishedFiles(prepared));
  }

  /** Removes what was prepared for a repair that failed, and releases the directory. */
  async close(): Promise<void> {
    const { fileSystem } = this.#options;
    for (const { file } of this.findings.log.files) await file.close();
    try {
      const path = this.#prepared.directory;
      if (this.#ownsPrepared) await naming("removing", path, () => removeTree(fileSystem, path));
    } finally {
      await this.#lock.release();
    }
  }

  get #prepared(): FileStorageOptions {
    return { ...this.#options, directory: `${this.#options.directory}/${PREPARED_NAME}` };
  }

  /** Makes way for an exchange, and returns the name of the directory for what is set aside. */
  async #begin(): Promise<string> {
    const keptIn = await newKeptName(this.#options, this.#options.clock.wallMs());
    await clearExchange(this.#options, this.#root, keptIn);
    this.#ownsPrepared = !this.#root.isHalfReplaced;
    return keptIn;
  }

  /** Also sets aside the damaged paths that hold no data. */
  async #exchange(
    keptIn: string,
    data: readonly string[],
    take: readonly string[],
  ): Promise<string> {
    const { log, snapshots } = this.#findings;
    const others = [...this.#root.damages, ...snapshots.wrongKinds, ...log.wrongKinds]
      .map(({ path }) => path.slice(this.directory.length + 1))
      .filter((path) => path !== IDENTITY_NAME && !isOfExchange(path));
    // Once the exchange is recorded, the next start needs these files to finish it.
    this.#ownsPrepared = false;
    await exchangeFiles(this.#options, { away: [...new Set([...data, ...others])], take, keptIn });
    return keptIn;
  }
}

/** The lower bound of the setting. */
const segmentBytesMin = 4096;

/** `keptIn`: what was set aside by a reset that had been interrupted, and is finished now. */
function noData(directory: string, keptIn?: string): EngineError {
  const message =
    keptIn === undefined
      ? `${directory} holds no data of a node: name another`
      : `${directory} holds no data any more: an interrupted reset was finished, see ${keptIn}`;
  return new EngineError("INVALID_REQUEST", message);
}
