import { pointText, selectorOf } from "../catalog/choose-backup.ts";
import { type Catalog, readCatalog, type StoredLine } from "../catalog/stored-line.ts";
import { Succession } from "../catalog/succession.ts";
import { compareProgress, type Progress, type StoredBackup } from "../format/backup-name.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { Restorable } from "./load-restorable.ts";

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
  const logins = laterLogins(catalog, line!, backup);
  return (
    `this backup ends at ${pointText(backup)}, and the writes up to ${pointText(head)} were NOT ` +
    `restored. To get them, restore ${location} with --cluster ${selectorOf(line!, catalog)}` +
    (logins === undefined ? "" : `. Also, ${logins}`)
  );
}

/** Returns a warning if `line`, or a line after it, has changed users or tokens since `state`. */
export function laterLogins(
  catalog: Catalog,
  line: StoredLine,
  state: Progress,
): string | undefined {
  const succession = new Succession(catalog);
  const heirs = succession.current.filter((one) => succession.holdings(one).has(line));
  if (![line, ...heirs].some(({ head }) => head!.authRevision > state.authRevision))
    return undefined;
  return (
    "users, roles or tokens have changed after the restored point, and those changes are undone. " +
    "A token or user that was deleted since works again, and so does an old password; check them " +
    'with "d-engine user list" before other machines can reach this store'
  );
}

/** Returns a warning if a restore to a time has left out writes that may be older than that time. */
export function lateWrites({ late, revision }: Restorable): string | undefined {
  if (late === undefined) return undefined;
  const time = new Date(late.atMs).toISOString();
  const last = late.revision === undefined ? "" : ` up to ${late.revision}`;
  return (
    `the writes after revision ${revision}${last} are left out, although they may be older than the ` +
    `given time. They were uploaded after a restart at ${time}, so their times are unknown. To ` +
    `include them, restore with --until ${late.revision ?? time}`
  );
}
