import { EngineError } from "../../../base/errors.ts";
import { LOG_ORIGIN, type LogId, type LogIndex } from "../../../base/ids.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Entry } from "../../../raft/entry.ts";
import type { CheckpointReader, PageStore } from "../../../raft/ports/page-store.ts";
import type { SnapshotStore } from "../../../raft/ports/snapshot-store.ts";
import {
  claimDirectory,
  LOG_NAME,
  PAGES_NAME,
  SNAPSHOTS_NAME,
} from "../directory/data-directory.ts";
import { dataFiles, finishedFiles } from "../directory/data-files.ts";
import {
  EXCHANGE_NAME,
  type ExchangeContext,
  exchangeFiles,
  isExchangeName,
  moveAll,
  newKeptName,
  PREPARED_NAME,
} from "../directory/exchange.ts";
import { pathDamage } from "../directory/file-kinds.ts";
import { IDENTITY_NAME } from "../directory/identity-file.ts";
import { removeTree } from "../directory/remove-tree.ts";
import { StartFile } from "../directory/start-file.ts";
import type { DirectoryLock } from "../file-system.ts";
import { padToSector } from "../format/log-format.ts";
import type { LogContext } from "../log/log-context.ts";
import { LogReader } from "../log/log-reader.ts";
import { PendingWrites } from "../log/pending-writes.ts";
import { asSnapshot } from "../pages/root-file.ts";
import { SCRATCH_NAME, ScratchPages } from "../pages/scratch-pages.ts";
import { readSmallFile, replaceSmallFile } from "../small-file.ts";
import { dataCorruption, type FileDamage, naming } from "../storage-errors.ts";
import {
  type FileStorageOptions,
  resolveOptions,
  type StorageContexts,
} from "../storage-options.ts";
import { type DirectoryFindings, findingsOf, type Surveys } from "./directory-findings.ts";
import { fromNewestSnapshot, type LogPart, type ReadableState } from "./readable-state.ts";
import { rewriteLog } from "./rewrite-log.ts";
import { type ReadOnlyLog, stateLog } from "./state-log.ts";
import { StoredPages } from "./stored-pages.ts";
import { type SurveyedCheckpoint, surveyCheckpoint } from "./survey-checkpoint.ts";
import { surveyLog } from "./survey-log.ts";
import { type RootSurvey, surveyRoot } from "./survey-root.ts";
import { snapshotsToRead, surveySnapshots, withDamagedSnapshot } from "./survey-snapshots.ts";

/**
 * Exclusive access to a data directory that may be damaged. Examining it changes nothing. Every
 * repair moves the old files to `damaged-TIME/` inside the directory, and is atomic even if the
 * process crashes (`exchange.ts`).
 */
export class DirectoryRepair {
  /** Whether opening the directory finished an interrupted repair. */
  readonly hasFinished: boolean;
  /** @internal */
  readonly pages: StoredPages;
  readonly #options: FileStorageOptions;
  readonly #contexts: StorageContexts;
  readonly #lock: DirectoryLock;
  readonly #root: RootSurvey;
  readonly #rejectedBatches: FileDamage[] = [];
  readonly #scratch: ScratchPages;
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
      readonly scratch: ScratchPages;
      readonly stored: StoredPages;
    },
  ) {
    this.#options = options;
    this.#contexts = contexts;
    this.#findings = parts.findings;
    this.#root = parts.root;
    this.hasFinished = parts.root.finished !== undefined;
    this.#lock = parts.lock;
    this.#scratch = parts.scratch;
    this.pages = parts.stored;
  }

  /** The current findings. The `reject` methods update them. */
  get findings(): DirectoryFindings {
    return this.#findings;
  }

  /**
   * `findings.partialState`, or else `findings.state` as startup would load it: from the checkpoint,
   * or from its newest snapshot.
   */
  get stateToLoad(): ReadableState | undefined {
    return this.#findings.partialState ?? this.wholeState;
  }

  /** `findings.state` as startup would load it. @internal */
  get wholeState(): ReadableState | undefined {
    const { state, snapshots, checkpoints } = this.#findings;
    const whole = checkpoints.filter(({ isWhole }) => isWhole).map(({ label }) => label);
    return state && fromNewestSnapshot(state, [...snapshots.good, ...whole]);
  }

  /** See `RootSurvey`. `undefined` without a start file. @internal */
  get hasStayedAlone(): boolean | undefined {
    return this.#root.hasStayedAlone;
  }

  /** Returns the checkpoint that `state` starts from, if any. @internal */
  checkpointOf(state: ReadableState | undefined): SurveyedCheckpoint | undefined {
    return this.#findings.checkpoints.find(({ label }) => label === state?.snapshot);
  }

  /** Whether `state` starts from a checkpoint. @internal */
  usesCheckpoint(state: ReadableState): boolean {
    return this.checkpointOf(state) !== undefined;
  }

  /** Reads a checkpoint, if its root is intact. The caller must check the pages. @internal */
  readerOf(checkpoint: SurveyedCheckpoint | undefined): CheckpointReader | undefined {
    if (checkpoint?.root === undefined) return undefined;
    const { lastIncluded: newest, content } = checkpoint.root;
    return {
      newest,
      crc32: this.pages.crc32,
      read: (...place) => this.pages.read(...place),
      pathOf: (file) => this.pages.pathOf(file),
      openRoot: async () => asSnapshot(checkpoint.rootPath, newest, content),
    };
  }

  /** Takes the pages of a loaded state that do not fit in memory, until `close`. @internal */
  get scratch(): PageStore {
    return this.#scratch.store;
  }

  /** The segment size for a replacement log: the largest existing one, so that every entry fits. */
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
   * Reads the whole directory. Rejects with `INVALID_REQUEST` if it is not a data directory,
   * `DATA_DIR_LOCKED` if a process has it open, or `VERSION_MISMATCH` if its format is newer.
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
      const stored = new StoredPages(contexts.pages);
      const pages = await surveyCheckpoint(contexts.pages, stored, root.format);
      const scratchContext = { ...contexts.pages, directory: `${directory}/${SCRATCH_NAME}` };
      const scratch = await ScratchPages.open(scratchContext);
      const log = await surveyLog(contexts.log);
      const findings = await findingsOf(contexts, root, { snapshots, pages, log });
      return new DirectoryRepair(options, contexts, { findings, root, lock, scratch, stored });
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  /** See `StartFile.trust`. */
  trustCopy(instanceId: string): Promise<void> {
    const onNotice = (notice: string): never => {
      throw new EngineError("DATA_CORRUPTION", notice);
    };
    return StartFile.trust({ ...this.#options, beganAlone: false, instanceId, onNotice });
  }

  /** Returns a read-only store with the snapshot that a state starts from, if any. */
  snapshots(state: ReadableState): SnapshotStore {
    const snapshot = this.usesCheckpoint(state) ? undefined : state.snapshot;
    return snapshotsToRead(this.#contexts.snapshots, snapshot === undefined ? [] : [snapshot]);
  }

  /** Yields a state's entries after its snapshot, in order. */
  entries({ snapshot, parts }: ReadableState): AsyncGenerator<readonly Entry[]> {
    return entriesOf(this.#contexts.log, snapshot?.lastIncluded ?? LOG_ORIGIN, parts);
  }

  /** Returns a state's entries as a log that a node can recover from. */
  log(state: ReadableState): ReadOnlyLog {
    return stateLog(this.#contexts.log, this.#findings.log, state);
  }

  /**
   * Marks the batch that holds entry `index` of `state` as damaged, because the entry cannot be
   * applied. Rereads the log, which invalidates all earlier states.
   */
  async rejectEntry(state: ReadableState, index: LogIndex, what: string): Promise<void> {
    const location = this.log(state).locationOf(index);
    invariant(location !== undefined, `entry ${index} is not part of the state`);
    this.#rejectedBatches.push(dataCorruption(location.path, location.offset, what));
    const before = this.#logFiles;
    const log = await surveyLog(this.#contexts.log, this.#rejectedBatches);
    await this.#update({ log, spares: undefined });
    for (const { file } of before) await file.close();
  }

  /**
   * Reads the purged segments too, if they may lead from an older checkpoint past a damaged one.
   * @internal
   */
  async addSpares(): Promise<void> {
    const { state, spares, hasConflict } = this.#findings;
    if (state?.isComplete || spares !== undefined || hasConflict) return;
    await this.#update({
      spares: await surveyLog(this.#contexts.log, this.#rejectedBatches, "spare"),
    });
  }

  get #logFiles() {
    return [...this.#findings.log.files, ...(this.#findings.spares?.files ?? [])];
  }

  /** Marks the snapshot or root that `state` starts from as damaged, because it cannot be loaded. */
  async rejectSnapshot(state: ReadableState, what: string): Promise<void> {
    const checkpoint = this.checkpointOf(state);
    if (checkpoint !== undefined) return await this.rejectRoot(what, checkpoint);
    const { snapshot } = state;
    const { snapshots: before } = this.#findings;
    invariant(
      snapshot !== undefined && before.good.includes(snapshot),
      "the state does not start from an intact snapshot",
    );
    const snapshots = withDamagedSnapshot(this.#contexts.snapshots, before, snapshot, what);
    await this.#update({ snapshots });
  }

  /** Marks a checkpoint's root as damaged. @internal */
  rejectRoot(what: string, checkpoint = this.#findings.pages.checkpoint): Promise<void> {
    return this.#updateCheckpoints((old) => {
      if (old.label !== checkpoint?.label) return old;
      const damages = [pathDamage(old.rootPath, what), ...old.damages];
      return { ...old, root: undefined, isWhole: false, damages };
    });
  }

  /** Records the result of reading all pages of a checkpoint. @internal */
  judgePages(
    { label }: SurveyedCheckpoint,
    found: readonly { file: number; offset: number; what: string; isLost: boolean }[],
  ): Promise<void> {
    const lost = found.filter(({ isLost }) => isLost);
    return this.#updateCheckpoints((old) => {
      if (old.label !== label) {
        // A page that is still in use was in use in every earlier checkpoint that has its file.
        const isEarlier = old.label.lastIncluded.index <= label.lastIncluded.index;
        const sharesLoss = isEarlier && lost.some(({ file }) => old.root?.files.has(file));
        return sharesLoss ? { ...old, isWhole: false } : old;
      }
      const added = found
        .map(({ file, offset, what }) => dataCorruption(this.pages.pathOf(file), offset, what))
        .filter(({ path }) => !old.damages.some((known) => known.path === path));
      return { ...old, damages: [...old.damages, ...added], isWhole: lost.length === 0 };
    });
  }

  #updateCheckpoints(change: (old: SurveyedCheckpoint) => SurveyedCheckpoint): Promise<void> {
    const { checkpoint, others, wrongKinds } = this.#findings.pages;
    const pages = {
      checkpoint: checkpoint && change(checkpoint),
      others: others.map(change),
      wrongKinds,
    };
    return this.#update({ pages });
  }

  async #update(changed: Partial<Surveys>) {
    const surveys = { ...this.#findings, ...changed };
    this.#findings = await findingsOf(this.#contexts, this.#root, surveys);
  }

  /** Yields every readable entry in write order. An index may appear more than once. */
  async *everyEntry(): AsyncGenerator<readonly Entry[]> {
    for (const { map, isPlaced } of this.findings.log.stretches) {
      if (map === undefined || !isPlaced) continue;
      yield* entriesOf(this.#contexts.log, map.base, [{ map, upTo: map.last.index }]);
    }
  }

  /**
   * Whether `mend` can repair the directory without losing anything. A cluster member that may have
   * lost its vote record could vote twice and allow two leaders in one term. For a single node, the
   * vote does not matter.
   */
  canMend(isAlone: boolean): boolean {
    const { damages, identity, state, log } = this.findings;
    if (damages.length === 0 || identity === undefined || state?.isComplete !== true) return false;
    const knowsVote = log.stretches.at(-1)?.knowsHardState === true;
    return isAlone || log.damages.length === 0 || knowsVote;
  }

  /**
   * Sets the damaged files aside, provided that the state is complete without them. A damaged log
   * is rewritten from the snapshot on. Returns the name of the directory with the files set aside.
   */
  async mend(options: { readonly isAlone: boolean }): Promise<string> {
    const { identity, log, snapshots, pages, spares } = this.findings;
    const state = spares === undefined ? this.findings.state : this.wholeState;
    if (!this.canMend(options.isAlone) || identity === undefined || state === undefined) {
      const message = `${this.#options.directory} cannot be mended without data loss`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    const away = snapshots.damaged.flatMap(({ names }) =>
      names.map((name) => `${SNAPSHOTS_NAME}/${name}`),
    );
    const old = await dataFiles(this.#options);
    const keptIn = await this.#begin();
    const prepared = { ...this.#prepared, segmentBytes: this.segmentBytes };
    const base = log.stretches[0]?.map?.base.index ?? 0;
    if (log.damages.length > 0 || (state.snapshot?.lastIncluded.index ?? 0) < base) {
      await rewriteLog(prepared, { identity, log, state, entries: this.entries(state) });
      away.push(...old.filter((path) => path.startsWith(`${LOG_NAME}/`)));
    }
    const used = this.checkpointOf(this.wholeState);
    const isUsable = pages.checkpoint?.isWhole && pages.checkpoint.damages.length === 0;
    if (!isUsable || (used !== undefined && used !== pages.checkpoint) || this.pages.isPatched) {
      const folder = `${prepared.directory}/${PAGES_NAME}`;
      const names = used?.root ? await this.pages.prepare(used.root, folder) : [];
      const kept = new Set(names.map((name) => `${PAGES_NAME}/${name}`));
      away.push(...old.filter((path) => path.startsWith(`${PAGES_NAME}/`) && !kept.has(path)));
    }
    const take = (await finishedFiles(prepared)).filter((path) => path !== IDENTITY_NAME);
    return this.#exchange(keptIn, away, take);
  }

  /** Moves everything out of the data directory. Returns the directory that now holds it. */
  async reset(): Promise<string> {
    return this.#exchange(await this.#begin(), await dataFiles(this.#options), []);
  }

  /**
   * Sets everything aside and replaces it with the data directory that `make` builds at the path it
   * is given. Returns the name of the directory with the old files.
   */
  async replace(make: (directory: string) => Promise<void>): Promise<string> {
    const keptIn = await this.#begin();
    const prepared = this.#prepared;
    await make(prepared.directory);
    return this.#exchange(keptIn, await dataFiles(this.#options), await finishedFiles(prepared));
  }

  /** Removes the files prepared for a failed repair, and unlocks the directory. */
  async close(): Promise<void> {
    const { fileSystem } = this.#options;
    for (const { file } of this.#logFiles) await file.close();
    this.pages.close();
    try {
      await this.#scratch.close();
      const path = this.#prepared.directory;
      if (this.#ownsPrepared) await naming("removing", path, () => removeTree(fileSystem, path));
    } finally {
      await this.#lock.release();
    }
  }

  get #prepared(): FileStorageOptions {
    return { ...this.#options, directory: `${this.#options.directory}/${PREPARED_NAME}` };
  }

  /**
   * Prepares for a file exchange, and returns the name of the directory for the files set aside.
   */
  async #begin(): Promise<string> {
    const keptIn = await newKeptName(this.#options, this.#options.clock.wallMs());
    await clearExchange(this.#options, this.#root, keptIn);
    this.#ownsPrepared = !this.#root.isHalfReplaced;
    return keptIn;
  }

  /** Performs the file exchange, also setting aside damaged paths that hold no data. */
  async #exchange(
    keptIn: string,
    data: readonly string[],
    take: readonly string[],
  ): Promise<string> {
    const { log, snapshots, pages } = this.#findings;
    // Windows cannot move a file that is open.
    this.pages.close();
    const wrongKinds = [snapshots, pages, log].flatMap((survey) => survey.wrongKinds);
    const others = [...this.#root.damages, ...wrongKinds]
      .map(({ path }) => path.slice(this.directory.length + 1))
      .filter((path) => path !== IDENTITY_NAME && !isExchangeName(path));
    // Once the exchange is recorded, the next startup needs these files to finish it.
    this.#ownsPrepared = false;
    await exchangeFiles(this.#options, { away: [...new Set([...data, ...others])], take, keptIn });
    return keptIn;
  }
}

/** The minimum value of `segmentBytes`. */
const segmentBytesMin = 4096;

/**
 * `keptIn` is set if an interrupted reset has just been finished, and names the directory with the
 * old files.
 */
function noData(directory: string, keptIn?: string): EngineError {
  const message =
    keptIn === undefined
      ? `${directory} holds no data from a node: check the path`
      : `${directory} holds no data because an interrupted reset has now been finished; the old files are in ${keptIn}`;
  return new EngineError("INVALID_REQUEST", message);
}

/**
 * Moves anything that would block a new exchange to `keptIn`: files prepared for an exchange that
 * cannot be finished, and paths of the wrong kind.
 *
 * This is not atomic, so a damaged `exchange.json` is copied rather than moved, and `prepared/` is
 * emptied rather than removed. That way, after a crash, startup still refuses the directory, and
 * the next repair still knows that it may be incomplete.
 */
async function clearExchange(
  { directory, fileSystem }: ExchangeContext,
  { damages, isHalfReplaced }: RootSurvey,
  keptIn: string,
): Promise<void> {
  const kept = `${directory}/${keptIn}`;
  const names = damages.map(({ path }) => path.slice(directory.length + 1)).filter(isExchangeName);
  await naming("replacing files in", directory, async () => {
    const paths: string[] = [];
    for (const name of names) {
      const status = await fileSystem.stat(`${directory}/${name}`);
      if (name === EXCHANGE_NAME && status?.kind === "file") {
        const bytes = await readSmallFile(fileSystem, `${directory}/${name}`, status.bytes);
        await fileSystem.mkdir(kept);
        await replaceSmallFile(fileSystem, kept, name, bytes);
      } else paths.push(name);
    }
    if (isHalfReplaced && !names.includes(PREPARED_NAME)) {
      const prepared = await fileSystem.readdir(`${directory}/${PREPARED_NAME}`);
      paths.push(...prepared.map((name) => `${PREPARED_NAME}/${name}`));
    }
    await moveAll(fileSystem, paths, directory, kept);
  });
}

/** Yields the entries after `position` in these log parts, in order, in chunks of about 1 MiB. */
async function* entriesOf(
  context: LogContext,
  position: LogId,
  parts: readonly LogPart[],
): AsyncGenerator<readonly Entry[]> {
  let next = position.index + 1;
  for (const { map, upTo } of parts) {
    const reader = new LogReader(context, map, new PendingWrites(map.last.index));
    while (next <= upTo) {
      const piece = await reader.read(next as LogIndex, (upTo + 1) as LogIndex, pieceBytes);
      yield piece;
      next += piece.length;
    }
  }
}

const pieceBytes = 1024 * 1024;
