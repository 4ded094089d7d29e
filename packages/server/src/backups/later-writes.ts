import { compareProgress, type StoredBackup } from "./backup-name.js";
import type { BackupTarget } from "./backup-target.js";
import { pointText } from "./choose-backup.js";
import { readCatalog } from "./stored-store.js";

/** Returns a warning if `target` has writes of the same store that `backup` lacks. */
export async function laterWrites(
  target: BackupTarget,
  backup: StoredBackup,
): Promise<string | undefined> {
  const head = (await readCatalog(target)).get(backup.clusterId)?.head;
  if (head === undefined || compareProgress(head, backup) <= 0) return undefined;
  const location = target.describe("");
  return (
    `this backup ends at ${pointText(backup)}, and the writes up to ${pointText(head)} were NOT ` +
    `restored. To get them, restore ${location} with --cluster ${backup.clusterId}`
  );
}
