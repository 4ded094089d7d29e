import type { BackupSource } from "../snapshots/backup-file.js";
import type { BackupTarget } from "./backup-target.js";
import { decrypted } from "./encryption.js";

/** Returns a source that reads a backup from `target`, and decrypts it with `key` if necessary. */
export function backupSource(
  target: BackupTarget,
  { name, isEncrypted }: { readonly name: string; readonly isEncrypted: boolean },
  key: string,
): BackupSource {
  const shown = target.describe(name);
  const read = () => (isEncrypted ? decrypted(target.read(name), key, shown) : target.read(name));
  return { name: shown, isEncrypted, read };
}
