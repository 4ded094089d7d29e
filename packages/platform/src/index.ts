export type { KernelLock, LocalNet, LockTarget, Platform, StopSignal } from "./platform.js";
export { platformNamed, thisPlatform } from "./this-platform.js";
export { CERTIFICATE_FILE, KEY_FILE, pemText } from "./user-files/pem-formats.js";
export {
  type FileFormat,
  parseUserFile,
  readUserFile,
  readUserFileSync,
  UserFileError,
} from "./user-files/user-file.js";
export { strangeCharacter, userPem, userSecret, userText } from "./user-files/user-text.js";
export { busyFileRetries } from "./windows/busy-files.js";
