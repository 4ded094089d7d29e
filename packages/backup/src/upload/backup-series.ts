import { type Clock, isEngineError, type Logger } from "@d-engine/core";
import { ancestorsOf } from "../catalog/ancestry.js";
import { readCatalog, StoredStore } from "../catalog/stored-store.js";
import { verifySource } from "../format/backup-file.js";
import type { BackupKey } from "../format/backup-key.js";
import {
  compareProgress,
  named,
  parseName,
  type Stored,
  type StoredBackup,
} from "../format/backup-name.js";
import type { ResolvedBackupSettings } from "../targets/backup-settings.js";
import { backupSource, writeObject } from "../targets/backup-source.js";
import type { BackupTarget } from "../targets/backup-target.js";
import { announceStore, type ListedStore, rivalsOf } from "./announce-store.js";
import type { BackedUpNode, BackupCounters } from "./backed-up-node.js";
import type { ChainEnd, ContinuousBackup } from "./continuous-backup.js";
import { expiredObjects } from "./retention.js";
import { findStartMistake } from "./start-mistakes.js";

export interface BackupSeriesSetup {
  readonly node: BackedUpNode;
  readonly settings: ResolvedBackupSettings;
  readonly key: BackupKey;
  /** Absent if continuous backup is off. */
  readonly continuous: ContinuousBackup | undefined;
  readonly clock: Pick<Clock, "wallMs">;
  readonly logger: Logger;
  readonly counters: BackupCounters;
}

/** A backup that this process has begun to write. */
interface NewBackup {
  readonly backup: StoredBackup;
  /** The last log entry in it. */
  readonly index: number;
  readonly before: ChainEnd | undefined;
  readonly beganAtMs: number;
}

/** A backup of this size is cheap enough to repeat after any change. */
const smallBackupBytes = 16 * 2 ** 20;
const postponedMsMax = 86_400_000;

/**
 * Keeps one store's full backups in a target up to date. The target's listing is the only record of
 * earlier backups, so a new leader or host continues where the last one stopped.
 */
export class BackupSeries {
  /** Makes the next `update` save any change, however recent the newest backup is. */
  isOwed = false;
  /** Whether the last `update` could list the target, and so may have done costly work. */
  hasListed = false;
  readonly #setup: BackupSeriesSetup;
  /** The last backup that this process has read back successfully. */
  #verified: string | undefined;
  /** The last new backup, until it is known to be good or bad. */
  #unverified: NewBackup | undefined;
  #currentAtMs: number | undefined;
  #hasCheckedStart = false;
  #hasWarnedOfRivals = false;

  constructor(setup: BackupSeriesSetup) {
    this.#setup = setup;
  }

  /** The last time at which the backups are known to have matched the store. */
  get currentAtMs(): number | undefined {
    return this.#currentAtMs;
  }

  /** Takes a backup, unless the newest one is recent or the store has not changed since. */
  async update(target: BackupTarget, signal: AbortSignal): Promise<void> {
    const { settings, continuous, counters } = this.#setup;
    const listed = await this.#list(target, signal);
    const { state, nowMs } = listed;
    const newest = listed.store.backups.filter(this.#ownedIn(listed)).at(-1);
    if (this.#unverified !== undefined && newest?.name === this.#unverified.backup.name) {
      // Uploading again while backups cannot be read would fill the target.
      return await this.#confirm(target, this.#unverified, listed, signal);
    }
    if (newest === undefined && state.revision + state.authRevision === 0) return;
    if (newest === undefined || (continuous !== undefined && continuous.base === undefined)) {
      return await this.#save(target, listed, signal);
    }
    if (!this.isOwed) {
      this.#currentAtMs = Math.min(nowMs, Math.max(this.#currentAtMs ?? 0, newest.atMs));
      if (Math.abs(nowMs - newest.atMs) < settings.backupIntervalMs) return;
    }
    if (!this.#mayPostpone(newest, nowMs) && !(await this.#canStandFor(target, newest, listed))) {
      signal.throwIfAborted();
      return await this.#save(target, listed, signal);
    }
    counters.unchanged++;
    await this.#finish(target, listed, nowMs, signal);
  }

  /** Merges small pieces. Deleting the merged ones comes last, so the series is always whole. */
  async merge(target: BackupTarget, signal: AbortSignal): Promise<void> {
    const { continuous, settings } = this.#setup;
    while (continuous?.canMerge) {
      const replaced = await continuous.merge(target);
      if (settings.backupsKept !== 0) await this.#remove(target, replaced, signal);
    }
  }

  async #list(target: BackupTarget, signal: AbortSignal): Promise<ListedStore> {
    const { node, continuous, clock, key, logger } = this.#setup;
    const before = continuous?.end;
    this.hasListed = false;
    const catalog = await readCatalog(target);
    this.hasListed = true;
    const nowMs = Math.floor(clock.wallMs());
    const state = await node.catchUp(signal);
    const found = catalog.get(node.clusterId) ?? new StoredStore(node.clusterId, []);
    if (!this.#hasCheckedStart) {
      // This comes first, because without a logger only the first warning is shown.
      const mistake = await findStartMistake(target, catalog, node, key);
      if (mistake !== undefined) logger.warn(mistake);
      this.#hasCheckedStart = true;
    }
    await continuous?.resume(target, found, before);
    const store = await announceStore(target, node, { catalog, store: found, state, nowMs });
    const listed = { catalog, store, state, nowMs };
    this.#warnOfRivals(target, listed);
    return listed;
  }

  #warnOfRivals(target: BackupTarget, { store, catalog }: ListedStore): void {
    // A store takes its parent's place only with its first backup.
    if (this.#hasWarnedOfRivals || store.head === undefined) return;
    const [rival] = rivalsOf(store, catalog);
    if (rival === undefined) return;
    this.#hasWarnedOfRivals = true;
    const isCopy = ancestorsOf(store, catalog).includes(rival);
    const [copy, original] = isCopy ? [store, rival] : [rival, store];
    this.#setup.logger.warn(
      `${target.describe("")} has backups of two running stores, so a restore now needs --cluster: ` +
        `${copy.clusterId} was restored from ${original.clusterId}, and this store is ` +
        `${isCopy ? "the copy" : "the original"}. Give one of the two its own backupTo`,
    );
  }

  /**
   * The cluster id alone does not prove ownership, because a cluster that is wiped and bootstrapped
   * again has the same one. A higher revision comes from a copy of this directory, or from before it
   * was set back.
   */
  #ownedIn({ store, state }: ListedStore): (object: Stored) => boolean {
    const { node, continuous } = this.#setup;
    const authors = node.authors();
    const series = continuous?.end?.chain.start.series;
    return (object) => {
      const linked = object.kind === "backup" ? store.startOf(object) : object;
      const isInSeries = linked !== undefined && "series" in linked && linked.series === series;
      return object.revision <= state.revision && (isInSeries || authors.includes(object.author));
    };
  }

  /** By default, a large store is saved again only once its pieces have half its size. */
  #mayPostpone(newest: StoredBackup, nowMs: number): boolean {
    const { settings, continuous } = this.#setup;
    if (this.isOwed || settings.hasFixedInterval || continuous?.base?.name !== newest.name) {
      return false;
    }
    const isRecent = Math.abs(nowMs - newest.atMs) + settings.backupIntervalMs <= postponedMsMax;
    return isRecent && newest.bytes > Math.max(smallBackupBytes, 2 * continuous.bytesSinceBase);
  }

  /** Whether `backup` has the store's state, and can be restored with the current key. */
  async #canStandFor(target: BackupTarget, backup: StoredBackup, { state }: ListedStore) {
    const { key, logger } = this.#setup;
    if (compareProgress(backup, state) !== 0 || backup.isEncrypted !== key.isSet) return false;
    try {
      // Its author may have been killed before it had verified it.
      if (backup.name !== this.#verified) await this.#verify(target, backup);
      return true;
    } catch (error) {
      if (isEngineError(error, "CLOSED")) throw error;
      logger.warn(`taking a new backup, because ${(error as Error).message}`);
      return false;
    }
  }

  async #save(target: BackupTarget, listed: ListedStore, signal: AbortSignal): Promise<void> {
    const { node, key, continuous } = this.#setup;
    const { clusterId, author } = node;
    this.isOwed = true;
    const before = continuous?.beforeBackup();
    await this.#cleanUp(signal, () =>
      target.removeUnfinished((name) => this.#isAbandoned(parseName(name), before)),
    );
    const made = await node.withSnapshot(signal, async (snapshot) => {
      const { index, revision, bytes, createdAtMs } = snapshot;
      const facts = { ...listed.state, clusterId, author, revision, isEncrypted: key.isSet };
      const atMs = Math.max(listed.nowMs, createdAtMs);
      const backup = named({ ...facts, atMs }, { kind: "backup" }, bytes);
      const begun = { backup, index, before, beganAtMs: listed.nowMs };
      this.#unverified = begun;
      await writeObject(target, backup, key, snapshot.pieces, bytes);
      return begun;
    });
    const store = new StoredStore(clusterId, [...listed.store.objects, made.backup]);
    await this.#confirm(target, made, { ...listed, store, state: made.backup }, signal);
  }

  /** Whether an unfinished upload is ours, and is not a piece that may be in flight. */
  #isAbandoned(object: Stored | undefined, end: ChainEnd | undefined): boolean {
    const { node } = this.#setup;
    if (object?.clusterId !== node.clusterId || !node.authors().includes(object.author))
      return false;
    if (object.kind !== "piece" || object.series !== end?.chain.start.series) return true;
    return object.from.index < end.position.index;
  }

  /** Reads a new backup back, and only then deletes older ones. Deletes it if it is damaged. */
  async #confirm(target: BackupTarget, made: NewBackup, listed: ListedStore, signal: AbortSignal) {
    const { counters, logger, continuous } = this.#setup;
    const { backup, index, before, beganAtMs } = made;
    try {
      const bytes = await this.#verify(target, backup);
      logger.info(`backup saved and verified: ${target.describe(backup.name)}, ${bytes} bytes`);
    } catch (error) {
      if (!isEngineError(error, "DATA_CORRUPTION")) throw error;
      this.#unverified = undefined;
      await this.#remove(target, [backup], signal);
      throw error;
    }
    this.#unverified = undefined;
    this.#currentAtMs = beganAtMs;
    counters.saved++;
    let { store } = listed;
    try {
      const start = await continuous?.follow(target, backup, index, before);
      if (start !== undefined) store = new StoredStore(store.clusterId, [...store.objects, start]);
    } finally {
      // Without retention, a target that is too slow for a series would fill up with backups.
      await this.#finish(target, { ...listed, store }, beganAtMs, signal);
    }
  }

  async #verify(target: BackupTarget, backup: StoredBackup): Promise<number> {
    const { bytes } = await verifySource(backupSource(target, backup, this.#setup.key));
    this.#verified = backup.name;
    return bytes;
  }

  /** Applies retention. The newest backup has been verified, and matched the store at `atMs`. */
  async #finish(target: BackupTarget, listed: ListedStore, atMs: number, signal: AbortSignal) {
    const { settings, continuous } = this.#setup;
    this.isOwed = false;
    this.#currentAtMs = atMs;
    this.#warnOfRivals(target, listed);
    if (settings.backupsKept === 0) return;
    const [isOwn, base] = [this.#ownedIn(listed), continuous?.base];
    const expired = expiredObjects({ ...listed, isOwn, base, settings });
    await this.#remove(target, [...expired, ...(continuous?.unneeded(listed.store) ?? [])], signal);
  }

  #remove(target: BackupTarget, objects: readonly Stored[], signal: AbortSignal): Promise<void> {
    return this.#cleanUp(signal, async () => {
      for (const { name } of objects) {
        signal.throwIfAborted();
        await target.remove(name);
      }
    });
  }

  /** A target that refuses deletions must not prevent backups. The next backup tries again. */
  async #cleanUp(signal: AbortSignal, remove: () => Promise<void>): Promise<void> {
    try {
      await remove();
    } catch (error) {
      signal.throwIfAborted();
      this.#setup.counters.cleanupsFailed++;
      this.#setup.logger.warn(`cannot clean up old backups: ${(error as Error).message}`);
    }
  }
}
