import { STAMP_GAP_MS_MIN } from "../driver/cluster-time.ts";

/** Longer than the renewal interval of a default lease, whose renewals then suffice. */
const shortGapMs = 5_000;
const gapMsMax = 20 * 60_000;

/**
 * Returns how far cluster time may run ahead of the newest timestamp in the log. A crash loses that
 * much of it, so every lease then expires that much later (rule: time-entries).
 *
 * @param leftMs the time from the newest timestamp to the next deadline
 * @param uptimeMs the time since this node started, if it found leases then. Without this limit, a
 *   node that always crashes before its first time entry would never expire them.
 */
export function stampGapMs(leftMs: number, uptimeMs = Number.POSITIVE_INFINITY): number {
  const byDeadlineMs = Math.min(leftMs / 2, Math.max(shortGapMs, leftMs / 100), gapMsMax);
  return Math.max(STAMP_GAP_MS_MIN, Math.min(byDeadlineMs, uptimeMs / 10));
}
