import { RESTORED_REVISION_GAP } from "@d-engine/kv";
import { compareProgress, type StoredBackup, type StoredPiece } from "../format/backup-name.js";
import type { Catalog, StoredStore } from "./stored-store.js";

/**
 * Whether `later` was restored after the last activity of `earlier`, and so has taken its place
 * (rule: backup-ancestry).
 */
export function succeeds(later: StoredStore, earlier: StoredStore): boolean {
  const first = later.backups[0];
  if (first === undefined || earlier.head === undefined) return false;
  if (later.head!.revision <= earlier.head.revision) return false;
  if (later.origin !== undefined) return earlier.activeAtMs <= later.origin.restoredAtMs;
  // Version 0.3.0 records no origin. Its restores show only as a jump in the revision.
  return restoresOf(first) > restoresOf(earlier.head) && earlier.activeAtMs < first.atMs;
}

function restoresOf({ revision }: { readonly revision: number }): number {
  return Math.floor(revision / RESTORED_REVISION_GAP);
}

/** Returns the stores with data whose place no other store has taken. */
export function currentStores(stores: readonly StoredStore[]): StoredStore[] {
  return stores.filter((one) => one.head && !stores.some((other) => succeeds(other, one)));
}

/** Returns the parent of `store`, the parent's parent and so on, as far as the target knows them. */
export function ancestorsOf(store: StoredStore, catalog: Catalog): StoredStore[] {
  const line = new Set([store]);
  for (const { origin } of line) {
    const parent = catalog.get(origin?.parent ?? "");
    if (parent !== undefined) line.add(parent);
  }
  return [...line].slice(1);
}

/** Clocks may differ by this much before a time counts as wrong. */
const skewMsMax = 60_000;

/**
 * Returns the backups and pieces that are later than another one of their cluster id, but have a
 * lower revision. They are of another store, such as a cluster that was started again on empty
 * directories. A wrong clock is not evidence of that: within a series, and for a time in the future,
 * only the revision counts.
 */
export function storeChanges(store: StoredStore, nowMs: number): Set<StoredBackup | StoredPiece> {
  const seriesOf = (one: StoredBackup | StoredPiece): string =>
    one.kind === "piece" ? one.series : (store.startOf(one)?.series ?? one.name);
  const isFuture = ({ atMs }: { readonly atMs: number }) => atMs > nowMs + skewMsMax;
  // If the newest write is in the future too, it may be our own clock that is wrong.
  const hasRecovered = store.head !== undefined && !isFuture(store.head);
  const byTime = [...store.backups, ...store.pieces]
    .filter((one) => !(hasRecovered && isFuture(one)))
    .sort((a, b) => a.atMs - b.atMs || compareProgress(a, b));
  const changes = byTime.filter((one, at) => {
    const previous = byTime[at - 1] ?? one;
    return one.revision < previous.revision && seriesOf(one) !== seriesOf(previous);
  });
  return new Set(changes);
}
