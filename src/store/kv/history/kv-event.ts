import type { KvRecord } from "../records/record.ts";

/**
 * An immutable record of one revision's change to one key.
 *
 * Invariant: a revision has at most one event per key. Events are ordered by revision, and within a
 * revision in the order that the command produced them.
 */
export interface KvEvent {
  readonly revision: number;
  /** The key, one character per byte. */
  readonly key: string;
  /** The key's new record; `undefined` for a delete. */
  readonly record: KvRecord | undefined;
  /** The key's previous record; `undefined` if it did not exist. */
  readonly previous: KvRecord | undefined;
}

/** Called with each event in order. Return `false` to stop. */
export type EventVisitor = (event: KvEvent) => boolean;

/** The bytes by which an event counts toward the limit: its key and its previous value. */
export function eventBytes(keyBytes: number, previousBytes: number): number {
  return eventAllowance + keyBytes + previousBytes;
}

/** Fixed overhead per event, counted even for an empty value. */
export const eventAllowance = 128;
