import { countWork } from "../../../base/work.ts";
import { type InParts, PART_KEYS } from "../parts.ts";
import type { SessionTable } from "../sessions/session-table.ts";
import type { WriteOutcome, WriteRefusal } from "../write-outcome.ts";
import type { LeaseTable } from "./lease-table.ts";

/** The parts of the store that lease commands use. */
export interface LeaseStore {
  readonly leases: LeaseTable;
  readonly sessions: SessionTable;
  readonly revision: number;
  /**
   * Deletes existing `keys` within the current command, emitting a delete event for each in order
   * and detaching it from its lease (`LeaseTable.detach`).
   */
  removeKeys(keys: readonly string[]): void;
  /** Ends a command, advancing the revision if it changed anything. */
  commit(): void;
}

/**
 * Ends leases with their sessions and deletes all their keys in one revision. Keys are deleted
 * lease by lease and in byte order, so that every replica emits the same events.
 */
export function* endLeases(store: LeaseStore, ids: Iterable<number>): InParts<void> {
  const { leases, sessions } = store;
  const ended = [...ids];
  const keys = ended.flatMap((id) => leases.keysOf(id));
  for (let at = 0; at < keys.length; at += PART_KEYS) {
    if (at > 0) yield;
    store.removeKeys(keys.slice(at, at + PART_KEYS));
    countWork("applying commands", Math.min(PART_KEYS, keys.length - at));
  }
  store.commit();
  for (const id of ended) {
    // An implicit lease (from a put with a TTL) has already been removed along with its key.
    if (leases.get(id) !== undefined) leases.remove(id, store.revision);
    sessions.end(id);
  }
}

/** Builds the outcome of a command that was rejected at apply time and changed nothing. */
export function refused(store: LeaseStore, refusal: WriteRefusal): WriteOutcome {
  return { succeeded: false, revision: store.revision, existed: false, refusal };
}
