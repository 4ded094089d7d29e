import { isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import { verifySource } from "../format/backup-file.ts";
import type { BackupKey } from "../format/backup-key.ts";
import type { StoredBackup, StoredPiece } from "../format/backup-name.ts";
import { groupsOf } from "../format/piece-format.ts";
import type { ResolvedBackupSettings } from "../targets/backup-settings.ts";
import { backupSource, readPiece } from "../targets/backup-source.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { ContinuousBackup } from "./continuous-backup.ts";

export interface BackupChecksSetup {
  readonly key: BackupKey;
  readonly continuous: ContinuousBackup | undefined;
  readonly settings: ResolvedBackupSettings;
  readonly clock: Pick<Clock, "wallMs">;
  readonly logger: Logger;
}

/** A file that has been read back counts as intact for this many intervals, or for a day. */
const trustedIntervals = 24;
const trustedMsMax = 86_400_000;

/** Reads back the files that a restore of the newest state needs (rule: backup-checks). */
export class BackupChecks {
  readonly #setup: BackupChecksSetup;
  #verified: { readonly name: string; readonly atMs: number } | undefined;
  /** When each piece of the chain was last read back. */
  readonly #readAtMs = new WeakMap<StoredPiece, number>();
  #checkedAtMs: number;
  #damage: { readonly message: string; readonly atMs: number } | undefined;

  constructor(setup: BackupChecksSetup) {
    this.#setup = setup;
    this.#checkedAtMs = setup.clock.wallMs();
  }

  /** A new backup replaces a damaged one at once, so the damage is reported for an interval. */
  get failure(): string | undefined {
    const damage = this.#damage;
    return damage && !this.#hasPassed(damage.atMs, 1) ? damage.message : undefined;
  }

  hasVerified({ name }: StoredBackup): boolean {
    return name === this.#verified?.name;
  }

  /** Reads a full backup, and resolves to its size. Rejects like `verifySource`. */
  async verify(target: BackupTarget, backup: StoredBackup): Promise<number> {
    const { key, clock } = this.#setup;
    const { bytes } = await verifySource(backupSource(target, backup, key.first));
    this.#verified = { name: backup.name, atMs: clock.wallMs() };
    return bytes;
  }

  /** Like `verify`, unless this process has done so lately. Another one may have been killed first. */
  async checkBackup(target: BackupTarget, backup: StoredBackup): Promise<void> {
    if (this.hasVerified(backup) && this.#isTrusted(this.#verified?.atMs)) return;
    try {
      await this.verify(target, backup);
    } catch (error) {
      if (isEngineError(error, "DATA_CORRUPTION")) this.#found(error);
      throw error;
    }
  }

  /** Once in an interval, reads the pieces after the newest backup. Damage ends the series. */
  async checkPieces(target: BackupTarget, signal: AbortSignal): Promise<void> {
    const { continuous, key, clock, logger } = this.#setup;
    const chain = continuous?.end?.chain;
    // Half an interval, because the first backup comes a moment after the start.
    if (chain === undefined || !this.#hasPassed(this.#checkedAtMs, 0.5)) return;
    this.#checkedAtMs = clock.wallMs();
    try {
      for (const piece of chain.pieces.filter((one) => !this.#isTrusted(this.#readAtMs.get(one)))) {
        const body = await readPiece(target, piece, key);
        groupsOf(body, piece.from.index, piece.to.index, target.describe(piece.name));
        this.#readAtMs.set(piece, clock.wallMs());
      }
    } catch (error) {
      signal.throwIfAborted();
      if (!isEngineError(error)) throw error;
      // A target that refuses downloads must not prevent backups.
      if (error.code !== "DATA_CORRUPTION")
        return logger.warn(`cannot check the backups: ${error.message}`);
      this.#found(error);
      continuous!.discard(chain.base, error.message);
    }
  }

  #found(error: Error): void {
    const message = `a check has found that ${error.message}. A new full backup replaces that file; check the target's storage`;
    this.#damage = { message, atMs: this.#setup.clock.wallMs() };
    this.#setup.logger.error(message);
  }

  #isTrusted(readAtMs: number | undefined): boolean {
    const intervals = trustedMsMax / this.#setup.settings.backupIntervalMs;
    return (
      readAtMs !== undefined && !this.#hasPassed(readAtMs, Math.min(trustedIntervals, intervals))
    );
  }

  #hasPassed(sinceMs: number, intervals: number): boolean {
    const { clock, settings } = this.#setup;
    return Math.abs(clock.wallMs() - sinceMs) >= intervals * settings.backupIntervalMs;
  }
}
