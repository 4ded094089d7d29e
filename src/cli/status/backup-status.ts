import type { NodeReport } from "../../client/api/admin/cluster-admin.ts";

/** Returns the leader's report, or the latest one if a deposed leader has answered too. */
export function leaderReport(reports: readonly NodeReport[]): NodeReport | undefined {
  return reports.filter(({ role }) => role === "leader").sort((a, b) => b.term - a.term)[0];
}

/** Returns the `backup` lines of `d-engine status`, if the leader takes backups. */
export function backupLines(reports: readonly NodeReport[]): readonly string[] {
  const backups = leaderReport(reports)?.backups;
  if (backups === undefined) return [];
  const { currentAtMs, lagMs } = backups;
  const lag = lagMs === undefined ? [] : [`backup lag ${(lagMs / 1_000).toFixed(1)} s`];
  if (currentAtMs === undefined) return ["backup     none known yet", ...lag];
  return [`backup     up to date as of ${new Date(currentAtMs).toISOString()}`, ...lag];
}

/** Returns the `backups` field for JSON output, omitted if the leader takes none. */
export function jsonBackups(reports: readonly NodeReport[]): object {
  const backups = leaderReport(reports)?.backups;
  if (backups === undefined) return {};
  const { currentAtMs = null, failure = null, isOverdue, lagMs, conflict } = backups;
  const lagSeconds = lagMs === undefined ? null : lagMs / 1_000;
  return { backups: { currentAtMs, lagSeconds, failure, isOverdue, conflict } };
}

export function backupWarnings(reports: readonly NodeReport[]): readonly string[] {
  if (reports.every(({ backups }) => backups === undefined)) return [];
  const { failure, isOverdue, conflict } = leaderReport(reports)?.backups ?? {};
  const unset = reports.filter(({ backups, role }) => backups === undefined && role !== "learner");
  return [
    ...(isOverdue ? ["the backup is overdue"] : []),
    ...(failure === undefined ? [] : [`the last backup failed: ${failure}`]),
    ...(conflict === undefined ? [] : [conflict.message]),
    ...unset.map(
      ({ nodeId }) => `no backups are taken while node ${nodeId} leads; set backup.to there too`,
    ),
  ];
}
