import { buffer } from "node:stream/consumers";
import { isEngineError } from "../../../base/errors.ts";
import type { BackupKey } from "../format/backup-key.ts";
import type { Stored } from "../format/backup-name.ts";
import { decryptedIfNeeded } from "../format/encryption.ts";
import { writeObject } from "../targets/backup-source.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { StoredLine } from "./stored-line.ts";

/** Where a store ran when it began to back up. It is the content of a home, as JSON. */
export interface StoreLocation {
  readonly machine: string;
  readonly directory: string;
}

/** Anyone who can write to the target chooses the size of a home. */
const homeBytesMax = 64 * 1024;

/** With a key, the content is encrypted, although the name does not say so. */
export function writeHome(
  target: BackupTarget,
  { name }: Stored,
  key: BackupKey,
  location: StoreLocation,
): Promise<void> {
  const content = Buffer.from(`${JSON.stringify(location)}\n`);
  return writeObject(target, { name, isEncrypted: key.isSet }, key, [content], content.length);
}

/** Resolves to the location of the line's last writer, or to the reason why it is unknown. */
export async function readLocation(
  target: BackupTarget,
  { homes, head }: StoredLine,
  key: BackupKey,
): Promise<StoreLocation | "not recorded" | "needs the key" | "unreadable"> {
  const home = homes.filter(({ author }) => author === head?.author).at(-1);
  if (home === undefined) return "not recorded";
  if (home.bytes > homeBytesMax) return "unreadable";
  try {
    const text = `${await buffer(decryptedIfNeeded(target.read(home.name), key, home.name))}`;
    // Before 0.6.0, a home held only a sentence.
    if (!text.startsWith("{")) return "not recorded";
    const { machine, directory } = JSON.parse(text);
    const isValid = typeof machine === "string" && typeof directory === "string";
    return isValid ? { machine, directory } : "unreadable";
  } catch (error) {
    if (!isEngineError(error) && !(error instanceof SyntaxError)) throw error;
    return error.message.includes(" is encrypted") ? "needs the key" : "unreadable";
  }
}
