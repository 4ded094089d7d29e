import { type Clock, isEngineError, type Logger } from "@d-engine/core";
import { verifySource } from "../snapshots/backup-file.js";
import { type BackupFacts, backupName, parseBackupName } from "./backup-name.js";
import type { ResolvedBackupSettings } from "./backup-settings.js";
import { backupSource } from "./backup-source.js";
import { type BackupTarget, listBackups } from "./backup-target.js";
import { encrypted } from "./encryption.js";
import { expiredBackups } from "./retention.js";

/** The node whose store is backed up. */
export interface BackedUpNode {
  readonly clusterId: string;
  /** See `BackupFacts.author`. */
  readonly author: string;
  /** Returns the authors of all current members. */
  authors(): readonly string[];
  /** Resolves once every acknowledged write is applied, to the revisions at that point. */
  catchUp(signal: AbortSignal): Promise<Pick<BackupFacts, "revision" | "authRevision">>;
  /** Takes a snapshot and calls `use` with it, sealed as a backup. */
  withSnapshot(
    signal: AbortSignal,
    use: (pieces: AsyncIterable<Uint8Array>, bytes: number) => Promise<void>,
  ): Promise<void>;
}

export interface BackupCounters {
  saved: number;
  unchanged: number;
  failed: number;
  retries: number;
  cleanupsFailed: number;
}

export interface BackupSeriesSetup {
  readonly node: BackedUpNode;
  readonly settings: ResolvedBackupSettings;
  readonly clock: Pick<Clock, "wallMs">;
  readonly logger: Logger;
  readonly counters: BackupCounters;
}

type Backup = BackupFacts & { readonly name: string };

/**
 * Keeps one cluster's backups in a target up to date. The target's listing is the only record of
 * earlier backups, so a new leader or host continues where the last one stopped.
 */
export class BackupSeries {
  readonly #setup: BackupSeriesSetup;
  /** The last backup that this process has read back successfully. */
  #verified: string | undefined;
  /** The last backup that this process has begun to write, until it is known to be good or bad. */
  #unverified: string | undefined;
  /** Set once a backup is due, until a good one is known to exist. */
  #isOwed = false;
  #currentAtMs: number | undefined;

  constructor(setup: BackupSeriesSetup) {
    this.#setup = setup;
  }

  /** The last time at which the newest backup is known to have matched the store. */
  get currentAtMs(): number | undefined {
    return this.#currentAtMs;
  }

  /** Takes a backup, unless the newest one is recent or the store has not changed since. */
  async update(target: BackupTarget, signal: AbortSignal): Promise<void> {
    const { node, settings, clock, counters } = this.#setup;
    const listed = await listBackups(target);
    const nowMs = Math.floor(clock.wallMs());
    const state = await node.catchUp(signal);
    // A higher revision comes from a copy of this directory, or from before it was set back.
    const own = listed.filter((one) => this.#isOurs(one) && one.revision <= state.revision);
    const newest = own.at(-1);
    if (newest !== undefined && newest.name === this.#unverified) {
      // Uploading again while backups cannot be read would fill the target.
      return await this.#confirm(target, newest, own, signal);
    }
    if (newest !== undefined && !this.#isOwed) {
      this.#currentAtMs = Math.min(nowMs, Math.max(this.#currentAtMs ?? 0, newest.atMs));
      if (Math.abs(nowMs - newest.atMs) < settings.backupIntervalMs) return;
    }
    if (newest === undefined && state.revision + state.authRevision === 0) return;
    this.#isOwed = true;
    // The order of the names must be that of the backups, even if the clock has gone back.
    const atMs = Math.max(nowMs, (newest?.atMs ?? 0) + 1);
    const { clusterId, author } = node;
    const facts = { atMs, clusterId, author, ...state, isEncrypted: settings.backupKey !== "" };
    if (newest !== undefined && (await this.#canStandFor(target, newest, facts, signal))) {
      counters.unchanged++;
      return await this.#finish(target, own, nowMs, signal);
    }
    await this.#cleanUp(signal, () =>
      target.removeUnfinished((name) => this.#isOurs(parseBackupName(name))),
    );
    const backup = { ...facts, name: backupName(facts) };
    await node.withSnapshot(signal, (pieces, bytes) => {
      this.#unverified = backup.name;
      const stored = backup.isEncrypted ? encrypted(pieces, settings.backupKey) : pieces;
      return target.write(backup.name, stored, bytes);
    });
    await this.#confirm(target, backup, [...own, backup], signal);
  }

  /**
   * The cluster id alone does not prove ownership, because a cluster that is wiped and bootstrapped
   * again has the same one.
   */
  #isOurs(facts: BackupFacts | undefined): boolean {
    const { node } = this.#setup;
    return facts?.clusterId === node.clusterId && node.authors().includes(facts.author);
  }

  /** Whether `backup` has the state of `wanted`, and can be restored with the current key. */
  async #canStandFor(
    target: BackupTarget,
    backup: Backup,
    wanted: BackupFacts,
    signal: AbortSignal,
  ): Promise<boolean> {
    const compared = ["revision", "authRevision", "isEncrypted"] as const;
    if (compared.some((field) => backup[field] !== wanted[field])) return false;
    try {
      // Its author may have been killed before it had verified it.
      if (backup.name !== this.#verified) await this.#verify(target, backup);
      return true;
    } catch (error) {
      signal.throwIfAborted();
      this.#setup.logger.warn(`taking a new backup, because ${(error as Error).message}`);
      return false;
    }
  }

  /** Reads a new backup back, and only then deletes older ones. Deletes it if it is damaged. */
  async #confirm(
    target: BackupTarget,
    backup: Backup,
    own: readonly Backup[],
    signal: AbortSignal,
  ): Promise<void> {
    const { counters, logger, clock } = this.#setup;
    try {
      const bytes = await this.#verify(target, backup);
      logger.info(`backup saved and verified: ${target.describe(backup.name)}, ${bytes} bytes`);
    } catch (error) {
      if (!isEngineError(error, "DATA_CORRUPTION")) throw error;
      this.#unverified = undefined;
      await this.#cleanUp(signal, () => target.remove(backup.name));
      throw error;
    }
    this.#unverified = undefined;
    counters.saved++;
    await this.#finish(target, own, Math.min(backup.atMs, Math.floor(clock.wallMs())), signal);
  }

  async #verify(target: BackupTarget, backup: Backup): Promise<number> {
    const { bytes } = await verifySource(
      backupSource(target, backup, this.#setup.settings.backupKey),
    );
    this.#verified = backup.name;
    return bytes;
  }

  /** Applies retention. The last of `own` has been verified, and matched the store at `atMs`. */
  async #finish(
    target: BackupTarget,
    own: readonly Backup[],
    atMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    this.#isOwed = false;
    this.#currentAtMs = atMs;
    await this.#cleanUp(signal, async () => {
      for (const { name } of expiredBackups(own, this.#setup.settings)) {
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
