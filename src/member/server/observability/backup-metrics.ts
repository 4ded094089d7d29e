import { counter, gauge, type MetricRow, optional } from "./metric-row.ts";

const RESULTS = ["saved", "unchanged", "failed"] as const;
const PIECE_RESULTS = [
  ["saved", "piecesSaved"],
  ["merged", "piecesMerged"],
  ["failed", "piecesFailed"],
] as const;

/** The metrics of backups. Only the leader's gauges say anything about them. */
export const BACKUP_METRICS: readonly MetricRow[] = [
  {
    name: "backups_total",
    help: "attempts at a full backup by result; `unchanged` means that none was needed",
    kind: "counter",
    label: "result",
    read: ({ backups }) =>
      RESULTS.map((result) => ({ value: backups?.[result] ?? 0, labels: { result } })),
  },
  {
    name: "backup_lag_seconds",
    help: "age of the oldest write that the backup target lacks; leader only, and absent if unknown",
    kind: "gauge",
    read: ({ backups }) => optional(backups?.lagMs && backups.lagMs / 1_000),
  },
  {
    name: "backup_pieces_total",
    help: "uploads of continuous backup by result; `merged` means that one replaced several",
    kind: "counter",
    label: "result",
    read: ({ backups }) =>
      PIECE_RESULTS.map(([result, name]) => ({ value: backups?.[name] ?? 0, labels: { result } })),
  },
  counter(
    "backup_uploaded_bytes_total",
    "bytes sent to the backup target",
    ({ backups }) => backups?.uploadedBytes ?? 0,
  ),
  counter(
    "backup_series_broken_total",
    "times that continuous backup needed a full backup, because a piece or log entry was lost",
    ({ backups }) => backups?.seriesBroken ?? 0,
  ),
  {
    name: "backup_timestamp_seconds",
    help: "when the backups last matched the store, in Unix seconds; leader only",
    kind: "gauge",
    read: ({ backups }) => optional(backups?.currentAtMs && backups.currentAtMs / 1_000),
  },
  gauge("backup_failing", "1 if the last attempt at a backup or piece failed", ({ backups }) =>
    backups?.failure === undefined ? 0 : 1,
  ),
  gauge(
    "backup_conflict",
    "1 if a restore would need a choice, or would bring back another store",
    ({ backups }) => (backups?.conflict ? 1 : 0),
  ),
  gauge("backup_overdue", "1 if a full backup is more than one interval late", ({ backups }) =>
    backups?.isOverdue ? 1 : 0,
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
