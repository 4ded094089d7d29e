import { decodeWriteCommand } from "../../wire/codec/write-command-decoder.ts";
import type { JournalEntry } from "../checkers/equal-stores.ts";
import type { SeenExpiringKey } from "./observations.ts";

/** The fastest rate of a simulated clock, relative to world time. */
const rateMax = 1.05;

/**
 * Checks that a key never expires before its TTL, or while its holder still believes in the lease.
 */
export function expiryFault(
  life: SeenExpiringKey,
  ends: ReadonlyMap<string, JournalEntry>,
): string | undefined {
  const { attempt, ttlMs, callMs, heldMs, isRevoked } = life;
  const end = ends.get(attempt);
  if (end === undefined || isRevoked) return undefined;
  const soonestMs = callMs + ttlMs / rateMax;
  if (end.atMs < soonestMs) {
    return `T1: ${attempt}, requested at ${callMs} with a TTL of ${ttlMs} ms, expired early at ${end.atMs}`;
  }
  if (end.atMs < heldMs) {
    return `lock-fencing: ${attempt} expired at ${end.atMs}, but its lease was still held at ${heldMs}`;
  }
  return undefined;
}

/** Maps each expired key's value to the entry that expired it. */
export function expiriesOf(journal: readonly JournalEntry[]): Map<string, JournalEntry> {
  const ends = new Map<string, JournalEntry>();
  for (const entry of journal) {
    if (decodeWriteCommand(entry.bytes).kind !== "expire") continue;
    for (const { record, previous } of entry.events) {
      if (record === undefined && previous !== undefined) ends.set(previous.value, entry);
    }
  }
  return ends;
}
