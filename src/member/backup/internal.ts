/** Internals for this repository's packages, tests and tools. Applications must not use them. */
export {
  forkText,
  isSelected,
  NoBackupError,
  pointText,
  type RestoreLimit,
  selectorOf,
} from "./catalog/choose-backup.js";
export { recordChoice } from "./catalog/line-records.js";
export { storeChanges } from "./catalog/old-succession.js";
export { type RestorableSpan, restorableSpans } from "./catalog/restorable-spans.js";
export { readLocation } from "./catalog/store-location.js";
export { type Catalog, readCatalog, type StoredLine } from "./catalog/stored-line.js";
export { Succession } from "./catalog/succession.js";
export {
  BACKUP_SEAL_BYTES,
  type BackupFile,
  type BackupSource,
  backupPieces,
  encryptedSource,
  isSecrets,
  type ReadBackupOptions,
  unchangedSnapshot,
  verifyBackup,
  verifyPlainBackup,
  verifySource,
} from "./format/backup-file.js";
export { BackupKey, secretsText } from "./format/backup-key.js";
export { clusterOf, parseName, type StoredBackup } from "./format/backup-name.js";
export { startsEncrypted } from "./format/encryption.js";
export {
  type InspectSnapshotOptions,
  inspectSnapshot,
  type NamespaceSummary,
  type SnapshotSummary,
  type StoreSummary,
} from "./format/inspect-snapshot.js";
export { loadBackup, withScratchPages } from "./format/load-backup.js";
export { loadForExport } from "./format/load-for-export.js";
export { runSteps } from "./format/offline-pages.js";
export { readSnapshot, type SnapshotPieces } from "./format/read-snapshot.js";
export { readSnapshotHead } from "./format/snapshot-head.js";
export { type OfflineState, snapshotPieces } from "./format/snapshot-pieces.js";
export { type BackupPoint, backupSnapshot } from "./restore/backup-snapshot.js";
export { type CheckedLatest, checkLatest } from "./restore/check-latest.js";
export { laterWrites } from "./restore/later-writes.js";
export { type LatestOptions, loadLatest } from "./restore/load-latest.js";
export {
  type BackupTransform,
  type RestoreBackupOptions,
  restoreBackup,
  restoredPieces,
} from "./restore/restore-backup.js";
export {
  provisionalRevision,
  raiseCommand,
  restoredRevision,
} from "./restore/restored-revision.js";
export { type StoredKey, StoredKeys } from "./restore/stored-keys.js";
export { type BackupLocation, bucketMistake, parseLocation } from "./targets/backup-location.js";
export {
  BACKUP_DEFAULTS,
  BACKUP_RULES,
  type BackupCredentialsOption,
  type BackupSettings,
  backupConflicts,
  type ResolvedBackupSettings,
} from "./targets/backup-settings.js";
export { backupSource } from "./targets/backup-source.js";
export type { BackupTarget } from "./targets/backup-target.js";
export { checkBucketName } from "./targets/check-bucket-name.js";
export { temporaryDirectoryName, withTemporaryFile, writeNewFile } from "./targets/new-file.js";
export { type TargetOpener, targetOpener } from "./targets/open-target.js";
export {
  askSource,
  type BackupCredentials,
  type BackupCredentialsProvider,
  CredentialsError,
  checkedCredentials,
  functionSource,
} from "./targets/s3/backup-credentials.js";
export { readAccount } from "./targets/s3/s3-account.js";
export { backUpAtExit } from "./upload/back-up-at-exit.js";
export type { BackedUpNode, BackupCounters } from "./upload/backed-up-node.js";
export { BackupScheduler } from "./upload/backup-scheduler.js";
export { hasWrites } from "./upload/has-writes.js";
export type { Standing } from "./upload/standing.js";
