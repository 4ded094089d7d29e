/**
 * Keeps logs so short that nodes take a checkpoint and purge every few seconds, and a node that was briefly
 * down needs a snapshot. Transfers are throttled so that faults can hit them.
 */
export const smallLogArgs: readonly string[] = Object.entries({
  "snapshot-entries": 2_000,
  "snapshot-log-bytes": 256 * 1024,
  "log-tail-bytes": 128 * 1024,
  "log-bytes-max": 4 * 1024 * 1024,
  "segment-bytes": 64 * 1024,
  "value-bytes-max": 16 * 1024,
  "snapshot-bytes-per-second": 2 * 1024 * 1024,
}).flatMap(([name, value]) => [`--${name}`, String(value)]);
