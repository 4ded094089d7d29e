import { parseBackupName, type StoredBackup } from "./backup-name.js";

/** A directory, or a prefix in a bucket. Its methods reject with `EngineError`s. */
export interface BackupTarget {
  /** Returns the path or `s3://` URL of an entry, or of the target itself for `""`. */
  describe(name: string): string;
  /** Lists the entries whose names begin with `start` (by default `BACKUP_NAME_START`), in any order. */
  list(start?: string): Promise<readonly TargetEntry[]>;
  /** Stores about `bytes` bytes. The entry appears only once it is complete. */
  write(name: string, pieces: AsyncIterable<Uint8Array>, bytes: number): Promise<void>;
  read(name: string): AsyncIterable<Uint8Array>;
  remove(name: string): Promise<void>;
  /** Removes what interrupted writes have left behind, for the names that `isOurs` accepts. */
  removeUnfinished(isOurs: (name: string) => boolean): Promise<void>;
}

export interface TargetEntry {
  readonly name: string;
  readonly bytes: number;
}

/** Lists the backups of all clusters in `target`, oldest first. */
export async function listBackups(target: BackupTarget): Promise<StoredBackup[]> {
  const backups = (await target.list()).flatMap((entry) => {
    const facts = parseBackupName(entry.name);
    return facts === undefined ? [] : [{ ...entry, ...facts }];
  });
  return backups.sort((a, b) => (a.name < b.name ? -1 : 1));
}
