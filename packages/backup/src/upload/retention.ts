import { ancestorsOf } from "../catalog/ancestry.js";
import type { Catalog, StoredStore } from "../catalog/stored-store.js";
import { type Stored, type StoredBackup, stemOf } from "../format/backup-name.js";
import type { ResolvedBackupSettings } from "../targets/backup-settings.js";

const dayMs = 86_400_000;

export interface RetentionSetup {
  readonly catalog: Catalog;
  readonly store: StoredStore;
  /** Whether the running store wrote an object of `store`. */
  readonly isOwn: (object: Stored) => boolean;
  /** The backup that new pieces continue, which is kept whatever its age. */
  readonly base: StoredBackup | undefined;
  readonly settings: ResolvedBackupSettings;
  readonly nowMs: number;
}

/**
 * Returns the objects of a store and its ancestors that retention no longer keeps, in the order in
 * which to delete them. Backups are ordered by revision, and only days that have one count, so no
 * backup expires merely because time passes or a clock was wrong. `backupsKept` must not be 0.
 */
export function expiredObjects(setup: RetentionSetup): Stored[] {
  const { store, isOwn, settings } = setup;
  const ancestors = retiredAncestors(setup).reverse();
  const inherited = ancestors.flatMap(({ backups }) => backups);
  const backups = [...inherited, ...store.backups.filter(isOwn)];
  const newest = [...backups.slice(-settings.backupsKept), setup.base, parentsLast(setup)];
  const continued = new Set(newest.flatMap((one) => one?.name ?? []));
  const kept = new Set(lastOfDays(backups, settings.backupDaysKept).map(({ name }) => name));
  for (const name of continued) kept.add(name);
  const expired: Stored[] = [];
  let hasOlderData = false;
  for (const ancestor of ancestors) {
    // An origin is the only link to the stores before it.
    hasOlderData ||= ancestor.backups.some(({ name }) => kept.has(name));
    expired.push(...(hasOlderData ? expiredData(ancestor, kept, continued) : ancestor.objects));
  }
  return [...expired, ...expiredData(store, kept, continued).filter(isOwn)];
}

/** Stops at an ancestor that has run since its child was restored: that one keeps its own backups. */
function retiredAncestors({ store, catalog }: RetentionSetup): StoredStore[] {
  const ancestors = ancestorsOf(store, catalog);
  const end = ancestors.findIndex((ancestor, at) => {
    const child = ancestors[at - 1] ?? store;
    return ancestor.activeAtMs > child.origin!.restoredAtMs;
  });
  return end === -1 ? ancestors : ancestors.slice(0, end);
}

/** An idle parent may still be running. It needs one interval to notice its child and say so. */
function parentsLast({
  store,
  catalog,
  settings,
  nowMs,
}: RetentionSetup): StoredBackup | undefined {
  const { origin } = store;
  if (origin === undefined) return undefined;
  const isNew = Math.abs(nowMs - origin.atMs) < 2 * settings.backupIntervalMs;
  return isNew ? catalog.get(origin.parent ?? "")?.backups.at(-1) : undefined;
}

function lastOfDays(backups: readonly StoredBackup[], days: number): StoredBackup[] {
  const last = new Map<number, StoredBackup>();
  for (const backup of [...backups].reverse()) {
    const day = Math.floor(backup.atMs / dayMs);
    if (last.size < days && !last.has(day)) last.set(day, backup);
  }
  return [...last.values()];
}

/** Keeps the backups named in `kept`, and the pieces after those named in `continued`. */
function expiredData(
  store: StoredStore,
  kept: ReadonlySet<string>,
  continued: ReadonlySet<string>,
): Stored[] {
  const keptFrom = new Map<string, number>();
  for (const backup of store.backups) {
    const start = continued.has(backup.name) ? store.startOf(backup) : undefined;
    if (start === undefined) continue;
    const { series, position } = start;
    keptFrom.set(series, Math.min(position.index, keptFrom.get(series) ?? position.index));
  }
  const keptStems = new Set(store.backups.filter(({ name }) => kept.has(name)).map(stemOf));
  return store.objects.filter((one) => {
    if (one.kind === "backup") return !kept.has(one.name);
    if (one.kind === "start") return !keptStems.has(stemOf(one));
    return one.kind === "piece" && one.from.index < (keptFrom.get(one.series) ?? Infinity);
  });
}
