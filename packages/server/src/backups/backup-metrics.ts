import { counter, gauge, type MetricRow, optional } from "../observability/metric-row.js";

const RESULTS = ["saved", "unchanged", "failed"] as const;

/** The metrics of scheduled backups. Only the leader's gauges say anything about them. */
export const BACKUP_METRICS: readonly MetricRow[] = [
  {
    name: "backups_total",
    help: "attempts at a scheduled backup by result; `unchanged` means that none was needed",
    kind: "counter",
    label: "result",
    read: ({ backups }) =>
      RESULTS.map((result) => ({ value: backups?.[result] ?? 0, labels: { result } })),
  },
  {
    name: "backup_timestamp_seconds",
    help: "when the newest backup last matched the store, in Unix seconds; leader only",
    kind: "gauge",
    read: ({ backups }) => optional(backups?.currentAtMs && backups.currentAtMs / 1_000),
  },
  gauge("backup_failing", "1 if the last attempt at a scheduled backup failed", ({ backups }) =>
    backups?.failure === undefined ? 0 : 1,
  ),
  gauge(
    "backup_overdue",
    "1 if a scheduled backup is more than one interval late",
    ({ backups }) => (backups?.isOverdue ? 1 : 0),
  ),
  counter(
    "backup_retries_total",
    "S3 requests that were repeated after a transient error",
    ({ backups }) => backups?.retries ?? 0,
  ),
  counter(
    "backup_cleanups_failed_total",
    "times that old backups or unfinished uploads could not be deleted",
    ({ backups }) => backups?.cleanupsFailed ?? 0,
  ),
];
