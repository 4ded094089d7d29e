/** Internals for this repository's packages, tests and tools. Applications must not use them. */
export { CERTIFICATE_FILE, KEY_FILE, pemText } from "./user-files/pem-formats.js";
export {
  type FileFormat,
  parseUserFile,
  readUserFile,
  readUserFileSync,
  UserFileError,
} from "./user-files/user-file.js";
export { strangeCharacter, userPem, userSecret, userText } from "./user-files/user-text.js";
