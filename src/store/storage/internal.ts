/** Internals for this repository's packages, tests and tools. Applications must not use them. */

export { refuseGarbledPath } from "@d-engine/platform/internal";
export { LOCK_NAME, LOG_NAME } from "./directory/data-directory.js";
export { originOf } from "./directory/file-origin.js";
export { DIRECTORY_FORMAT, IDENTITY_NAME, readIdentity } from "./directory/identity-file.js";
export { removeTree } from "./directory/remove-tree.js";
export { LONE_STARTS_NAME, STARTS_NAME } from "./directory/start-file.js";
export type { FileHandle, FileSystem, OpenFileOptions } from "./file-system.js";
export { readDataRecords } from "./log/data-records.js";
export { LogCounters } from "./log/log-counters.js";
export { parseSegmentName } from "./log/segment-name.js";
export { isGrowingSize, SEGMENT_BYTES_MIN } from "./log/segment-sizes.js";
export { atExit, bestEffort } from "./node/at-exit.js";
export { lockDirectory } from "./node/directory-lock.js";
export { DIRECTORY_CHECK_MS } from "./node/directory-monitor.js";
export { FileLink } from "./node/file-link.js";
export { HOST_SOCKET_NAME, removeHolderSync } from "./node/held-lock.js";
export { platformOf, processExists } from "./node/local-system.js";
export type { HolderExit } from "./node/lock-holder.js";
export {
  awaitHolderExit,
  awaitHolderResponse,
  hasHiddenContender,
  livingHolder,
} from "./node/lock-holder.js";
export { removeSocketSync } from "./node/lock-pointer.js";
export { type FileBytes, measureFiles } from "./node/measure-files.js";
export { fillEmptyDataDirectory, openScratchPages } from "./node/open-file-storage.js";
export type { DirectoryClaim } from "./node/owned-directory.js";
export { OwnedDirectory } from "./node/owned-directory.js";
export type { DirectoryRef } from "./node/pinned-directory.js";
export { lostError, PinnedDirectory } from "./node/pinned-directory.js";
export { PinnedStore } from "./node/pinned-store.js";
export { probeSocket } from "./node/probe-socket.js";
export { withRecordedDamage } from "./node/recorded-damage.js";
export { replaceFileSync } from "./node/replace-file.js";
export { fitsSocket } from "./node/socket-path.js";
export { thisMachine } from "./node/this-machine.js";
export { decodeRoot } from "./pages/root-file.js";
export { SCRATCH_FILES_FROM, SCRATCH_NAME } from "./pages/scratch-pages.js";
export { correctBit } from "./repair/correct-bit.js";
export type { StoredPages } from "./repair/stored-pages.js";
export type { SurveyedCheckpoint } from "./repair/survey-checkpoint.js";
export { errnoOf, isMissing, naming, storageError } from "./storage-errors.js";
