/**
 * Small limits, so that the run reaches steady state within a minute or two: a snapshot and purge
 * every 20,000 entries, only seconds of history, and a page cache that is always full.
 */
export const soakNodeArgs: readonly string[] = Object.entries({
  "snapshot-entries": 20_000,
  "snapshot-log-bytes": 16 * 1024 * 1024,
  "log-tail-bytes": 4 * 1024 * 1024,
  "log-bytes-max": 128 * 1024 * 1024,
  "cache-bytes": 2 * 1024 * 1024,
  "log-cache-bytes": 2 * 1024 * 1024,
  "segment-bytes": 1024 * 1024,
  "batch-bytes-max": 512 * 1024,
  "history-events-max": 20_000,
  "value-bytes-max": 16 * 1024,
}).flatMap(([name, value]) => [`--${name}`, String(value)]);
