import { EngineError } from "@d-engine/core";
import { compareProgress, type StoredBackup, type StoredPiece } from "../format/backup-name.js";
import { ancestorsOf, currentStores, storeChanges } from "./ancestry.js";
import type { Catalog, StoredStore } from "./stored-store.js";

/** The last point to restore: a Unix time in milliseconds, or a revision. */
export type RestoreLimit =
  | { readonly kind: "time"; readonly atMs: number }
  | { readonly kind: "revision"; readonly revision: number };

export interface Choice {
  /** The target's path or URL, for errors. */
  readonly shown: string;
  /** The start of a cluster id, or empty. */
  readonly cluster: string;
  readonly until: RestoreLimit | undefined;
  readonly nowMs: number;
}

/** One way to restore. */
export interface RestorePlan {
  readonly store: StoredStore;
  readonly backup: StoredBackup;
  /** The last piece that continues the backup, or the backup itself. */
  readonly end: StoredBackup | StoredPiece;
}

const shownMax = 10;

/** The target can be read, and has no backup. */
export class NoBackupError extends EngineError {
  constructor(shown: string) {
    super("INVALID_REQUEST", `${shown} has no backup; check the location`);
  }
}

/**
 * Returns the ways to restore the latest store, best first. Later ones use its older backups, and
 * then those of the stores before it.
 *
 * @throws NoBackupError; EngineError `INVALID_REQUEST` if no backup is old enough, or if stores
 *   compete, since the newest may then be a drill, an empty replacement or another application
 */
export function* restorePlans(catalog: Catalog, choice: Choice): Generator<RestorePlan, void> {
  const { shown, until } = choice;
  const stores = chosenStores(catalog, choice);
  const latest = latestStore(stores, choice);
  const known = [latest, ...ancestorsOf(latest, catalog)].filter((one) => stores.includes(one));
  const others = stores
    .filter((one) => !known.includes(one))
    .sort(byHead)
    .reverse();
  // Only a recorded parent is certain. Without one, any store that was replaced may be an ancestor.
  const line = known.at(-1)!.origin?.parent === undefined ? [...known, ...others] : known;
  if (until?.kind === "revision" && until.revision > latest.head!.revision) {
    refuse(`${shown} ends at revision ${latest.head!.revision}; choose an earlier one`);
  }
  let hasPlan = false;
  for (const store of line) {
    const plans = store.backups
      .filter((backup) => isWithin(backup, until))
      .map((backup) => ({ store, backup, end: endOf(store, backup) }));
    hasPlan ||= plans.length > 0;
    yield* plans.sort(comparePlans).reverse();
  }
  if (hasPlan) return;
  const [oldest] = line
    .flatMap(({ backups }) => backups.slice(0, 1))
    .sort((a, b) => (until?.kind === "time" ? a.atMs - b.atMs : compareProgress(a, b)));
  if (oldest === undefined) {
    const message = `${shown} has writes of the store ${latest.clusterId}, but the full backup before them is missing`;
    throw new EngineError("DATA_CORRUPTION", message);
  }
  refuse(`the oldest backup in ${shown} is of ${pointText(oldest)}; choose a later point`);
}

/** Whether all that is in `object` comes before the limit. */
export function isWithin(object: StoredBackup | StoredPiece, until: RestoreLimit | undefined) {
  if (until === undefined) return true;
  return until.kind === "time" ? object.atMs <= until.atMs : object.revision <= until.revision;
}

export function pointText({ atMs, revision }: { atMs: number; revision: number }): string {
  return `${new Date(atMs).toISOString()} (revision ${revision})`;
}

/** Returns the last piece that continues `backup` beyond its own state, or else `backup`. */
export function endOf(store: StoredStore, backup: StoredBackup): StoredBackup | StoredPiece {
  const last = store.lastPieceAfter(backup);
  return last !== undefined && compareProgress(last, backup) > 0 ? last : backup;
}

/** The plan that reaches furthest is best, and then the one with the least to replay. */
function comparePlans(a: RestorePlan, b: RestorePlan): number {
  return (
    compareProgress(a.end, b.end) ||
    Number(a.backup.isEncrypted) - Number(b.backup.isEncrypted) ||
    compareProgress(a.backup, b.backup) ||
    a.backup.atMs - b.backup.atMs
  );
}

function chosenStores(catalog: Catalog, { shown, cluster }: Choice): StoredStore[] {
  const all = [...catalog.values()].filter(({ head }) => head !== undefined);
  if (all.length === 0) throw new NoBackupError(shown);
  const stores = all.filter(({ clusterId }) => clusterId.startsWith(cluster));
  if (stores.length === 0)
    refuse(`${shown} has no backup of cluster ${cluster}; check the location`);
  return stores;
}

function latestStore(stores: readonly StoredStore[], { shown, nowMs }: Choice): StoredStore {
  const current = currentStores(stores);
  const isMixed = current.some((store) => storeChanges(store, nowMs).size > 0);
  if (current.length === 1 && !isMixed) return current[0]!;
  const several = `${shown} has backups of more than one store`;
  if (!isMixed) {
    const choices = current.sort(byHead).slice(-shownMax).map(choiceText);
    return refuse(`${several}; choose with ${choices.join(", or ")}`);
  }
  const newest = current.flatMap(({ backups }) => [
    ...new Map(backups.map(({ author, name }) => [author, name])).values(),
  ]);
  return refuse(
    `${several} with the same cluster id; see "d-engine snapshot list", and append the name of a ` +
      "backup to the location. That restores the backup without the writes after it. The newest " +
      `of each node: ${newest.sort().slice(-shownMax).join(", ")}`,
  );
}

function choiceText({ clusterId, head, origin }: StoredStore): string {
  const parent = origin?.parent === undefined ? "" : `, which was restored from ${origin.parent}`;
  return `--cluster ${clusterId} for the store that ends at ${pointText(head!)}${parent}`;
}

function byHead(a: StoredStore, b: StoredStore): number {
  return compareProgress(a.head!, b.head!);
}

function refuse(message: string): never {
  throw new EngineError("INVALID_REQUEST", message);
}
