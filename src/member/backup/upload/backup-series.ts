import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { StoredLine } from "../catalog/stored-line.ts";
import type { BackupKey } from "../format/backup-key.ts";
import {
  compareProgress,
  named,
  parseName,
  type Stored,
  type StoredBackup,
} from "../format/backup-name.ts";
import { compressed } from "../format/compression.ts";
import type { ResolvedBackupSettings } from "../targets/backup-settings.ts";
import { writeObject } from "../targets/backup-source.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { BackedUpNode, BackupCounters } from "./backed-up-node.ts";
import type { BackupChecks } from "./backup-checks.ts";
import type { ChainEnd, ContinuousBackup } from "./continuous-backup.ts";
import type { Listing, Listings } from "./listings.ts";
import type { OwnLine } from "./own-line.ts";
import { expiredObjects } from "./retention.ts";
import { findStartMistake } from "./start-mistakes.ts";

export interface BackupSeriesSetup {
  /** Called when a listing has shown that pieces can be uploaded, before any full backup. */
  readonly onResumed: () => void;
  readonly node: BackedUpNode;
  readonly settings: ResolvedBackupSettings;
  readonly key: BackupKey;
  /** Absent if continuous backup is off. */
  readonly continuous: ContinuousBackup | undefined;
  readonly checks: BackupChecks;
  readonly line: OwnLine;
  readonly listings: Listings;
  readonly clock: Pick<Clock, "wallMs">;
  readonly logger: Logger;
  readonly counters: BackupCounters;
}

interface ListedStore extends Listing {
  readonly nowMs: number;
}

/** The target has the newest backup, but refuses downloads. Uploads continue. */
export class UnverifiedError extends EngineError {
  constructor(cause: Error) {
    const message = "the newest backup cannot be verified, so no older one is deleted";
    super("STORAGE_IO_ERROR", `${message}: ${cause.message}`, { cause });
  }
}

/** A backup that this process has begun to write. */
interface NewBackup {
  readonly backup: StoredBackup;
  /** The last log entry in it. */
  readonly index: number;
  readonly before: ChainEnd | undefined;
  readonly beganAtMs: number;
  /** Whether it has been counted, and new pieces continue it. */
  isInUse?: boolean;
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
  /** Unless this is set, a new store takes its first backup at its first write. */
  savesEmptyStore = false;
  newestRevision = 0;
  readonly #setup: BackupSeriesSetup;
  /** The last new backup, until it is known to be good or bad. */
  #unverified: NewBackup | undefined;
  #currentAtMs: number | undefined;
  #hasCheckedStart = false;

  constructor(setup: BackupSeriesSetup) {
    this.#setup = setup;
  }

  /** The last time at which the backups are known to have matched the store. */
  get currentAtMs(): number | undefined {
    return this.#currentAtMs;
  }

  /** Takes a backup, unless the newest one is recent or the store has not changed since. */
  async update(target: BackupTarget, signal: AbortSignal): Promise<void> {
    const { settings, continuous, checks, counters } = this.#setup;
    const listed = await this.#list(target, signal);
    if (continuous?.base !== undefined) this.#setup.onResumed();
    await checks.checkPieces(target, signal);
    const { state, nowMs } = listed;
    const newest = listed.store.backups.filter(this.#ownedIn(listed)).at(-1);
    this.newestRevision = newest?.revision ?? 0;
    const unverified =
      newest?.name === this.#unverified?.backup.name ? this.#unverified : undefined;
    // Its upload has succeeded although the response was lost.
    if (unverified && !unverified.isInUse) {
      const isOwed = this.isOwed && compareProgress(unverified.backup, state) < 0;
      await this.#confirm(target, unverified, listed, signal, isOwed);
      return isOwed ? await this.update(target, signal) : undefined;
    }
    if (newest === undefined && state.revision + state.authRevision === 0 && !this.savesEmptyStore)
      return;
    if (newest === undefined || (continuous !== undefined && continuous.base === undefined)) {
      return await this.#save(target, listed, signal);
    }
    const ageMs = Math.abs(nowMs - newest.atMs);
    const isDue = this.isOwed || ageMs >= settings.backupIntervalMs;
    if (!this.isOwed)
      this.#currentAtMs = Math.min(nowMs, Math.max(this.#currentAtMs ?? 0, newest.atMs));
    // A lifecycle rule would otherwise remove the only backup of a store that does not change.
    const isAging = settings.backupsKept === 0 && ageMs >= postponedMsMax;
    const isUnchanged = !isAging && compareProgress(newest, state) === 0;
    const mayWait = !isDue || this.#mayPostpone(newest, nowMs);
    if (unverified && (mayWait || isUnchanged))
      return await this.#confirm(target, unverified, listed, signal);
    if (!isDue) return;
    if (!mayWait && !(isUnchanged && (await this.#isReadable(target, newest)))) {
      signal.throwIfAborted();
      return await this.#save(target, listed, signal);
    }
    counters.unchanged++;
    this.isOwed = false;
    this.#currentAtMs = nowMs;
    if (checks.hasVerified(newest)) await this.#expire(target, listed, signal);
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
    const { node, continuous, line, listings, clock, key, logger } = this.#setup;
    this.hasListed = false;
    const listed = { ...(await listings.list(target, signal)), nowMs: Math.floor(clock.wallMs()) };
    this.hasListed = true;
    const { catalog, store } = listed;
    if (!this.#hasCheckedStart) {
      // This comes first, because without a logger only the first warning is shown.
      const mistake = await findStartMistake(target, catalog, store, node, key);
      if (mistake !== undefined) logger.warn(mistake);
      this.#hasCheckedStart = true;
    }
    await continuous?.resume(target, store);
    if (store.head === undefined) return listed;
    await line.review(target, catalog);
    return including(listed, await line.announce(target, store));
  }

  /**
   * Before 0.5.0, one line could also hold a cluster that was wiped and bootstrapped again, or a
   * copy of this directory.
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
    const { node, settings, continuous } = this.#setup;
    if (this.isOwed || settings.hasFixedInterval || continuous?.base?.name !== newest.name) {
      return false;
    }
    const isRecent = Math.abs(nowMs - newest.atMs) + settings.backupIntervalMs <= postponedMsMax;
    const bytes = Math.max(newest.bytes, node.bytes());
    return isRecent && bytes > Math.max(smallBackupBytes, 2 * continuous.bytesSinceBase);
  }

  /** Whether `backup` can be restored with the current key. */
  async #isReadable(target: BackupTarget, backup: StoredBackup): Promise<boolean> {
    const { key, checks, logger } = this.#setup;
    if (backup.isEncrypted !== key.isSet) return false;
    try {
      await checks.checkBackup(target, backup);
      return true;
    } catch (error) {
      if (isEngineError(error, "CLOSED")) throw error;
      logger.warn(`taking a new backup, because ${(error as Error).message}`);
      return false;
    }
  }

  async #save(target: BackupTarget, listed: ListedStore, signal: AbortSignal): Promise<void> {
    const { node, key, continuous, line } = this.#setup;
    const [{ store }, { author }] = [listed, node];
    if (node.isDamaged()) {
      const message = 'cannot take a full backup of a damaged store; see "d-engine status"';
      throw new EngineError("DATA_CORRUPTION", message);
    }
    this.isOwed = true;
    const before = continuous?.beforeBackup();
    await this.#cleanUp(signal, () =>
      target.removeUnfinished((name) => this.#isAbandoned(parseName(name), store, before)),
    );
    const added: Stored[] = [];
    const made = await node.withSnapshot(signal, async (snapshot) => {
      const { index, revision, createdAtMs } = snapshot;
      const bytes = node.bytes();
      const facts = { ...listed.state, line: store.id, author, revision, isEncrypted: key.isSet };
      const atMs = Math.max(listed.nowMs, createdAtMs);
      const backup = named({ ...facts, atMs }, { kind: "backup" }, bytes);
      const begun = { backup, index, before, beganAtMs: listed.nowMs };
      added.push(...(await line.announce(target, store, backup)), backup);
      this.#unverified = begun;
      await writeObject(target, backup, key, compressed(snapshot.pieces), bytes);
      return begun;
    });
    await this.#confirm(target, made, { ...including(listed, added), state: made.backup }, signal);
  }

  /** Whether an unfinished upload is ours, and is not a piece that may be in flight. */
  #isAbandoned(object: Stored | undefined, { id }: StoredLine, end: ChainEnd | undefined): boolean {
    const { node } = this.#setup;
    if (object?.line !== id || !node.authors().includes(object.author)) return false;
    if (object.kind !== "piece" || object.series !== end?.chain.start.series) return true;
    return object.from.index < end.position.index;
  }

  /** Reads a new backup back, and only then deletes older ones. Deletes it if it is damaged. */
  async #confirm(
    target: BackupTarget,
    made: NewBackup,
    given: ListedStore,
    signal: AbortSignal,
    staysOwed = false,
  ) {
    const { counters, continuous, line } = this.#setup;
    const { backup, index, before, beganAtMs, isInUse } = made;
    const unreadable = await this.#readBack(target, backup, signal);
    let listed = given;
    made.isInUse = true;
    this.isOwed = staysOwed;
    this.newestRevision = backup.revision;
    this.#currentAtMs = beganAtMs;
    if (!isInUse) counters.saved++;
    try {
      const start = isInUse ? undefined : await continuous?.follow(target, backup, index, before);
      if (start !== undefined) listed = including(listed, [start]);
    } finally {
      // Without retention, a target that is too slow for a series would fill up with backups.
      if (unreadable === undefined) await this.#expire(target, listed, signal);
    }
    await line.review(target, listed.catalog);
    if (unreadable !== undefined && !staysOwed) throw new UnverifiedError(unreadable);
  }

  /** Resolves to an error if the target has the backup, but refuses to send it. */
  async #readBack(target: BackupTarget, backup: StoredBackup, signal: AbortSignal) {
    const { logger, continuous, checks } = this.#setup;
    try {
      const bytes = await checks.verify(target, backup);
      logger.info(`backup saved and verified: ${target.describe(backup.name)}, ${bytes} bytes`);
      this.#unverified = undefined;
      return undefined;
    } catch (error) {
      signal.throwIfAborted();
      if (isEngineError(error, "DATA_CORRUPTION")) {
        this.#unverified = undefined;
        this.isOwed = true;
        continuous?.discard(backup, error.message);
        await this.#remove(target, [backup], signal);
        throw error;
      }
      const entries = await target.list(backup.name.slice(0, -1));
      if (!entries.some(({ name }) => name === backup.name)) throw error;
      return error as Error;
    }
  }

  /** Applies retention. The newest backup has been verified. */
  async #expire(target: BackupTarget, listed: ListedStore, signal: AbortSignal): Promise<void> {
    const { node, settings, continuous } = this.#setup;
    if (settings.backupsKept === 0 || node.isDamaged()) return;
    const [isOwn, base] = [this.#ownedIn(listed), continuous?.base];
    const expired = expiredObjects({ ...listed, isOwn, base, settings });
    // An earlier line expires only once its store has stopped, so its uploads will never finish.
    const stopped = new Set(expired.map(({ line }) => line).filter((id) => id !== listed.store.id));
    const isOrphaned = (name: string) => stopped.has(parseName(name)?.line ?? "");
    if (stopped.size > 0) await this.#cleanUp(signal, () => target.removeUnfinished(isOrphaned));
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

/** Adds the store's new objects to a listing. */
function including(listed: ListedStore, added: readonly Stored[]): ListedStore {
  if (added.length === 0) return listed;
  const store = new StoredLine(listed.store.id, [...listed.store.objects, ...added]);
  return { ...listed, store, catalog: new Map(listed.catalog).set(store.id, store) };
}
