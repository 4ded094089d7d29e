export type { Crc32 } from "./crc32.js";
export { tableCrc32 } from "./crc32.js";
export { FileStorage } from "./file-storage.js";
export type {
  DirectoryLock,
  FileHandle,
  FileStatus,
  FileSystem,
  LockOutcome,
  OpenFileOptions,
} from "./file-system.js";
export type { LogCounters } from "./log/log-counters.js";
export type { MemoryStorageOptions } from "./memory/memory-storage.js";
export { MemoryStorage } from "./memory/memory-storage.js";
export type { LocalSystem } from "./node/local-system.js";
export { localSystem } from "./node/local-system.js";
export type { LockHolder } from "./node/lock-holder.js";
export { askLockHolder, lockFreed, lockHolder } from "./node/lock-holder.js";
export { socketBehind } from "./node/lock-pointer.js";
export { NamedSocket } from "./node/named-socket.js";
export { nodeClock } from "./node/node-clock.js";
export { nodeFileSystem } from "./node/node-file-system.js";
export { nodeSha256 } from "./node/node-sha256.js";
export type { NodeFileStorageOptions } from "./node/open-file-storage.js";
export {
  fillDataDirectory,
  nodeFileStorage,
  openDirectoryRepair,
  openFileStorage,
} from "./node/open-file-storage.js";
export { isDead } from "./node/probe-socket.js";
export type { DirectoryFindings } from "./repair/directory-findings.js";
export { DirectoryRepair } from "./repair/directory-repair.js";
export type { ReadableState } from "./repair/readable-state.js";
export type { ReadOnlyLog } from "./repair/state-log.js";
export type { NewSha256, Sha256 } from "./sha256.js";
export { readSmallFile, replaceSmallFile } from "./small-file.js";
export { FileDamage } from "./storage-errors.js";
export type { FileStorageOptions, FileStorageTuning } from "./storage-options.js";
export { STORAGE_BOUNDS, STORAGE_DEFAULTS } from "./storage-options.js";
