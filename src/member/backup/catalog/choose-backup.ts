import { EngineError } from "../../../base/errors.ts";
import { shellWord } from "../../../base/shell-word.ts";
import { compareProgress, type StoredBackup, type StoredPiece } from "../format/backup-name.ts";
import { storeChanges } from "./old-succession.ts";
import type { Catalog, StoredLine } from "./stored-line.ts";
import { isPredecessor, Succession } from "./succession.ts";

/** The last point to restore: a Unix time in milliseconds, or a revision. */
export type RestoreLimit =
  | { readonly kind: "time"; readonly atMs: number }
  | { readonly kind: "revision"; readonly revision: number };

export interface Choice {
  /** The target's path or URL, for errors. */
  readonly shown: string;
  /** The start of a line's selector, or empty. */
  readonly cluster: string;
  readonly until?: RestoreLimit | undefined;
  readonly skipDamaged?: boolean | undefined;
  readonly nowMs: number;
}

/** One way to restore. */
export interface RestorePlan {
  readonly store: StoredLine;
  readonly backup: StoredBackup;
  /** The last piece that continues the backup, or the backup itself. */
  readonly end: StoredBackup | StoredPiece;
}

const shownMax = 10;
const several = "has backups of more than one store";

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
  const succession = new Succession(catalog);
  const latest = chosenLine(catalog, succession, choice);
  let line = succession.lineage(latest, isPredecessor);
  if (until?.kind === "revision") {
    const beside = [...catalog.values()].filter(
      (one) => hasRevision(one, until.revision) && succession.areRelated(one, latest),
    );
    const having = [...line, ...beside].find((one) => hasRevision(one, until.revision));
    line = succession.lineage(having ?? refuseRevision(line, until.revision, shown), isPredecessor);
  } else if (until === undefined && latest.backups.length === 0 && !choice.skipDamaged) {
    throw missingBackup(line, shown);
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
  if (oldest === undefined) throw missingBackup(line, shown);
  refuse(`the oldest backup in ${shown} is of ${pointText(oldest)}; choose a later point`);
}

function missingBackup(lineage: readonly StoredLine[], shown: string): EngineError {
  const problem = `${shown} has writes of the store ${lineage[0]!.id}, but the full backup before them is missing`;
  const earlier = lineage.find(({ backups }) => backups.length > 0);
  const advice = earlier && `: add --skip-damaged to restore up to ${pointText(earlier.head!)}`;
  return new EngineError("DATA_CORRUPTION", problem + (advice ?? ""));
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
export function endOf(store: StoredLine, backup: StoredBackup): StoredBackup | StoredPiece {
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

export function hasRevision({ backups: [first], head }: StoredLine, revision: number): boolean {
  return first !== undefined && first.revision <= revision && revision <= head!.revision;
}

/** Revisions jump at each restore, so most numbers have never been one. */
function refuseRevision(lineage: readonly StoredLine[], revision: number, shown: string): never {
  const { head } = lineage[0]!;
  const ranges = lineage
    .flatMap(({ backups: [first], head }) =>
      first ? `${first.revision} to ${head!.revision}` : [],
    )
    .slice(0, shownMax);
  const problem =
    revision > head!.revision
      ? `${shown} ends at revision ${head!.revision}; choose an earlier one`
      : `${shown} has no revision ${revision}; choose one from ${ranges.join(", or ")}`;
  const atMs = [revision, revision * 1_000].find((ms) => ms > 1e12 && ms < 5e12);
  return refuse(
    atMs ? `${problem}. If you mean a time, write ${new Date(atMs).toISOString()}` : problem,
  );
}

/** Returns a value for `--cluster` that selects only this line, even once its cluster has more. */
export function exactSelectorOf({ id, clusterId }: StoredLine): string {
  return id === clusterId ? `${id}_00000000` : id;
}

/** Like `exactSelectorOf`, but just the cluster id if that is enough. */
export function selectorOf(line: StoredLine, catalog: Catalog): string {
  const hasBranches = [...catalog.keys()].some((other) => other.startsWith(`${line.id}_`));
  return hasBranches ? exactSelectorOf(line) : line.id;
}

export function isSelected(line: StoredLine, cluster: string): boolean {
  return exactSelectorOf(line).startsWith(cluster);
}

/** Returns the current one of the selected lines. Throws like `restorePlans`. */
export function chosenLine(catalog: Catalog, succession: Succession, choice: Choice): StoredLine {
  const { shown, cluster, nowMs } = choice;
  if (succession.current.length === 0) throw new NoBackupError(shown);
  const selected = new Map([...catalog].filter(([, line]) => isSelected(line, cluster)));
  const ofAll = succession.current.filter(({ id }) => selected.has(id));
  const current = ofAll.length > 0 ? ofAll : new Succession(selected).current;
  if (current.length === 0)
    refuse(`${shown} has no backup of the store ${cluster}; check the location`);
  if (current.every((line) => storeChanges(line, nowMs).size === 0)) {
    return current.length === 1
      ? current[0]!
      : refuse(forkText(current, succession, catalog, shown));
  }
  const newest = current.flatMap(({ backups }) => [
    ...new Map(backups.map(({ author, name }) => [author, name])).values(),
  ]);
  return refuse(
    `${shown} ${several} with the same id; see "d-engine snapshot list", and append the name of a ` +
      "backup to the location. That restores the backup without the writes after it. The newest " +
      `of each node: ${newest.sort().slice(-shownMax).join(", ")}`,
  );
}

/** Lists the lines that compete, and says how to choose. */
export function forkText(
  lines: readonly StoredLine[],
  succession: Succession,
  catalog: Catalog,
  shown: string,
): string {
  const choices = [...lines]
    .sort(byHead)
    .slice(-shownMax)
    .map((line) => choiceText(line, succession, catalog));
  return (
    `${shown} ${several}; choose with ${choices.join(", or ")}. "d-engine snapshot list" shows ` +
    "where each of them ran. To record the choice for restoreIfEmpty, add its option to " +
    `"d-engine snapshot choose ${shellWord(shown)}"`
  );
}

export function choiceText(line: StoredLine, succession: Succession, catalog: Catalog): string {
  const { head, origin, links, homes } = line;
  const count = succession.writesOnlyIn(line);
  // Without a home, the line is of an older version, which does not say what it shares.
  const isCounted = homes.length > 0 && succession.current.length > 1;
  const writes = isCounted ? ` with ${count} ${count === 1 ? "write" : "writes"} of its own` : "";
  const from = origin?.parent ?? links.find(({ relation }) => relation === "continues")?.other;
  const parent = from === undefined ? "" : `, which was restored or copied from ${from}`;
  return `--cluster ${selectorOf(line, catalog)} for the store that ends at ${pointText(head!)}${writes}${parent}`;
}

function byHead(a: StoredLine, b: StoredLine): number {
  return compareProgress(a.head!, b.head!);
}

function refuse(message: string): never {
  throw new EngineError("INVALID_REQUEST", message);
}
