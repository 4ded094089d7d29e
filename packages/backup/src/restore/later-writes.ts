import { pointText, selectorOf } from "../catalog/choose-backup.js";
import { readCatalog } from "../catalog/stored-line.js";
import { compareProgress, type StoredBackup } from "../format/backup-name.js";
import type { BackupTarget } from "../targets/backup-target.js";

/** Returns a warning if `target` has writes of the same store that `backup` lacks. */
export async function laterWrites(
  target: BackupTarget,
  backup: StoredBackup,
): Promise<string | undefined> {
  const catalog = await readCatalog(target);
  const line = catalog.get(backup.line);
  const head = line?.head;
  if (head === undefined || compareProgress(head, backup) <= 0) return undefined;
  const location = target.describe("");
  return (
    `this backup ends at ${pointText(backup)}, and the writes up to ${pointText(head)} were NOT ` +
    `restored. To get them, restore ${location} with --cluster ${selectorOf(line!, catalog)}`
  );
}
