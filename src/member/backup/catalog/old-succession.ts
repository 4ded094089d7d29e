/* Versions 0.3.0 and 0.4.0 record no links, so only times can order their backups. */
import { RESTORED_REVISION_GAP } from "../../../store/kv/snapshot/restore-backup.ts";
import {
  compareProgress,
  type Link,
  NO_PROGRESS,
  type StoredBackup,
  type StoredPiece,
} from "../format/backup-name.ts";
import type { StoredLine } from "./stored-line.ts";

/** Returns the links that `line`, which has none, would probably have recorded. */
export function guessedLinks(line: StoredLine, withData: readonly StoredLine[]) {
  // Only a later version records a birth, and it has recorded all its links.
  if (line.birth.revision > 0) return [];
  const { origin } = line;
  const link = (relation: Link["relation"], other: string, upTo = NO_PROGRESS) =>
    ({ relation, other, upTo, generation: 0 }) as const;
  const parent = origin?.parent;
  const relation = parent === undefined ? "follows" : "rejects";
  const links = withData
    .filter((other) => succeeds(line, other))
    .sort((a, b) => compareProgress(a.head!, b.head!))
    .map(({ id, head }) => link(id === parent ? "replaces" : relation, id, head));
  return parent === undefined ? links : [...links, link("replaces", parent)];
}

/** Whether `later` was restored after the last write of `earlier`. */
function succeeds(later: StoredLine, earlier: StoredLine): boolean {
  const [
    {
      origin,
      backups: [first],
    },
    last,
  ] = [later, earlier.head!];
  if ((later.head ?? origin ?? NO_PROGRESS).revision <= last.revision) return false;
  if (origin !== undefined) return last.atMs <= origin.restoredAtMs;
  // Version 0.3.0 records no origin. Its restores show only as a jump in the revision.
  return first !== undefined && restoresOf(first) > restoresOf(last) && last.atMs < first.atMs;
}

function restoresOf({ revision }: { readonly revision: number }): number {
  return Math.floor(revision / RESTORED_REVISION_GAP);
}

/** Clocks may differ by this much before a time counts as wrong. */
const skewMsMax = 60_000;

/**
 * Returns the backups and pieces that are later than another one of their cluster id, but have a
 * lower revision. They are of another store, such as a cluster that was started again on empty
 * directories. A wrong clock is not evidence of that: within a series, and for a time in the future,
 * only the revision counts.
 */
export function storeChanges(store: StoredLine, nowMs: number): Set<StoredBackup | StoredPiece> {
  if (store.homes.length > 0) return new Set();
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
