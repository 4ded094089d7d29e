import type { ResolvedBackupSettings } from "./backup-settings.js";

const dayMs = 86_400_000;

/**
 * Returns the backups that retention no longer keeps. `backups` are sorted oldest first. Only days
 * that have a backup count, so no backup expires merely because time passes.
 */
export function expiredBackups<Backup extends { readonly atMs: number }>(
  backups: readonly Backup[],
  { backupsKept, backupDaysKept }: Pick<ResolvedBackupSettings, "backupsKept" | "backupDaysKept">,
): Backup[] {
  if (backupsKept === 0) return [];
  const lastOfDay = new Map(backups.map((backup) => [Math.floor(backup.atMs / dayMs), backup]));
  const daily = new Set([...lastOfDay.values()].reverse().slice(0, backupDaysKept));
  return backups.slice(0, -backupsKept).filter((backup) => !daily.has(backup));
}
