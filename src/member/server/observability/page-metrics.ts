import type { DriverMetrics } from "../../node/driver/metrics/metrics.ts";
import { byLabel, type MetricRow } from "./metric-row.ts";

/** Builds a metric of one driver field, which is 0 on a node without page files. */
function pageMetric(name: string, help: string, field: keyof DriverMetrics): MetricRow {
  const kind = name.endsWith("_total") ? "counter" : "gauge";
  return { name, help, kind, read: ({ driver }) => [{ value: driver[field] ?? 0 }] };
}

/** The metrics of checkpoints, page files and the cache. */
export const PAGE_METRICS: readonly MetricRow[] = [
  byLabel("checkpoints_total", "checkpoints by outcome", "outcome", {
    made: "checkpointsMade",
    failed: "checkpointsFailed",
  }),
  pageMetric("page_written_bytes_total", "bytes written to page files", "checkpointBytes"),
  pageMetric("page_file_bytes", "size of the page files", "pageFileBytes"),
  pageMetric("page_live_bytes", "bytes of the page files that are in use", "pageLiveBytes"),
  pageMetric("page_cache_bytes", "memory of cached pages and values", "pageCacheBytes"),
  pageMetric("page_changed_bytes", "memory of changes awaiting a checkpoint", "pageChangedBytes"),
  pageMetric("page_reads_total", "pages and values that were not in the cache", "pageReads"),
  pageMetric("page_cleanings_total", "passes that rewrote sparse page files", "pageCleanings"),
  pageMetric("page_scrubs_total", "passes that verified all stored pages", "pageScrubs"),
  pageMetric("pages_damaged", "pages and values that are known to be damaged", "pagesDamaged"),
];
