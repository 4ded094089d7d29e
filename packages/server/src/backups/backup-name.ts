/*
 * The name of a scheduled backup holds all that listing, scheduling and retention need, so there is
 * no index that could disagree with the objects:
 *
 *     d-engine-20270105T120000.000Z-CLUSTER-AUTHOR-r42.3.snapshot[.enc]
 *
 * Files and objects with any other name are never read or deleted.
 */

/** The fields in the name of a backup. */
export interface BackupFacts {
  /** When the backup began, in Unix milliseconds. */
  readonly atMs: number;
  readonly clusterId: string;
  /**
   * Eight hex digits that identify the data directory that took the backup. The cluster id is not
   * enough, because clusters with the same initial members and token share it.
   */
  readonly author: string;
  /** The backup contains at least this revision of the store, and of its users and roles. */
  readonly revision: number;
  readonly authRevision: number;
  readonly isEncrypted: boolean;
}

/** A backup in a directory or bucket. */
export interface StoredBackup extends BackupFacts {
  readonly name: string;
  readonly bytes: number;
}

export const BACKUP_NAME_START = "d-engine-";

const pattern =
  /^d-engine-(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d\.\d{3}Z)-([\w-]+)-([\da-f]{8})-r(\d+)\.(\d+)\.snapshot(\.enc)?$/;

export function backupName(facts: BackupFacts): string {
  const { atMs, clusterId, author, revision, authRevision, isEncrypted } = facts;
  const time = new Date(atMs).toISOString().replace(/[-:]/g, "");
  const state = `r${revision}.${authRevision}.snapshot${isEncrypted ? ".enc" : ""}`;
  return `${BACKUP_NAME_START}${time}-${clusterId}-${author}-${state}`;
}

/** Returns `undefined` if `name` is not the name of a backup. */
export function parseBackupName(name: string): BackupFacts | undefined {
  const match = pattern.exec(name);
  if (match === null) return undefined;
  const [, year, month, dayAndHour, minute, second, clusterId = "", author = "", ...state] = match;
  const atMs = Date.parse(`${year}-${month}-${dayAndHour}:${minute}:${second}`);
  if (Number.isNaN(atMs)) return undefined;
  const [revision, authRevision] = [Number(state[0]), Number(state[1])];
  return { atMs, clusterId, author, revision, authRevision, isEncrypted: state[2] !== undefined };
}
