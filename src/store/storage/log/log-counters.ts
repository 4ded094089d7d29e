/**
 * Operational counters since the log was opened. Every part of the log has them in its
 * `LogContext`, and the node reads them from the storage. To add a counter, increment it where
 * needed and list it in the server's metrics table.
 */
export class LogCounters {
  /** Segments that were zero-filled because no purged one was available. */
  segmentsMade = 0;
  /** Purged segments that were reused. */
  segmentsReused = 0;
}
