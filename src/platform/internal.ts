/** Internals for this repository's packages, tests and tools. Applications must not use them. */

export type { Priority } from "./threads/call-thread.js";
export { decompress, gzip, scrypt } from "./threads/compute.js";
export { DiskSpeed } from "./threads/disk-speed.js";
export {
  blockingWrites,
  fileThreads,
  forbidBlocking,
  keepFileThread,
  whileStarting,
  writeLone,
} from "./threads/file-calls.js";
export { descriptors, files, type SmallFile } from "./threads/files.js";
export { filesSync } from "./threads/files-sync.js";
export { TASK_INTERVAL_MS } from "./threads/thread-program.js";
export { CERTIFICATE_FILE, KEY_FILE, pemText } from "./user-files/pem-formats.js";
export {
  checkTypedPath,
  type Mistake,
  nameMistake,
  pathMistake,
  refuseGarbledPath,
  valueMistake,
  warnOfMistake,
} from "./user-files/typed-path.js";
export {
  type FileFormat,
  parseUserFile,
  readUserFile,
  readUserFileSync,
  refuseUserFile,
  UserFileError,
} from "./user-files/user-file.js";
export {
  strangeCharacter,
  userPem,
  userSecret,
  userText,
  utf16Of,
} from "./user-files/user-text.js";
