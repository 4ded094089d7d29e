import { crc32 } from "node:zlib";
import type { Catalog, StoredLine } from "../catalog/stored-line.ts";
import { isDescent, Succession } from "../catalog/succession.ts";
import { type Stored, type StoredBackup, stemOf } from "../format/backup-name.ts";
import type { ResolvedBackupSettings } from "../targets/backup-settings.ts";

const dayMs = 86_400_000;
/** Every running store lists its target this often, and so notices a store that takes its place. */
export const LISTING_MS_MAX = 3_600_000;
/** For this long after another line has taken its place, a store may be running without saying so. */
const noticeMs = 3 * LISTING_MS_MAX;
/** A store that has said so counts as running for this long. */
export const ALIVE_MS = 2 * dayMs;
/** The backups of this many intervals stay whatever their age, because a clock may be wrong. */
const intervalsMin = 3;

export interface RetentionSetup {
  readonly catalog: Catalog;
  readonly store: StoredLine;
  /** Whether the running store wrote an object of `store`. */
  readonly isOwn: (object: Stored) => boolean;
  /** The backup that new pieces continue, which is kept whatever its age. */
  readonly base: StoredBackup | undefined;
  readonly settings: ResolvedBackupSettings;
  readonly nowMs: number;
}

/** The names of the backups to keep, and of those whose later pieces are kept too. */
interface Kept {
  readonly kept: ReadonlySet<string>;
  readonly continued: ReadonlySet<string>;
}

/** Returns eight hex digits that differ if the settings of retention differ. */
export function policyOf(settings: ResolvedBackupSettings): string {
  const { backupsKept, backupDaysKept, backupIntervalMs, hasFixedCount, hasFixedDays } = settings;
  const spans = `${hasFixedCount ? "" : " intervals"}${hasFixedDays ? "" : " days"}`;
  return crc32(`${backupsKept} ${backupDaysKept} ${backupIntervalMs}${spans}`)
    .toString(16)
    .padStart(8, "0");
}

/**
 * Returns the objects of a line and of the lines before it that are no longer kept, in the order in
 * which to delete them (rule: backup-retention). `backupsKept` must not be 0.
 */
export function expiredObjects(setup: RetentionSetup): Stored[] {
  const { store, isOwn } = setup;
  const homes = [...new Map(store.homes.map((home) => [home.author, home])).values()];
  const outdated = store.objects.filter((one) =>
    one.kind === "home" ? !homes.includes(one) : one.kind === "alive" && one !== store.alive,
  );
  const own = expiredData(store, keptOf([store], setup)).filter(isOwn);
  return [...expiredOfEarlierLines(setup), ...own, ...outdated];
}

function expiredOfEarlierLines(setup: RetentionSetup): Stored[] {
  const { catalog } = setup;
  const succession = new Succession(catalog);
  const { lineage, retired, keeper } = retiredLines(succession, setup);
  // A keeper that still runs goes by its own clock.
  const keeperMs = keeper === setup.store ? undefined : keeper.head?.atMs;
  const nowMs = Math.min(setup.nowMs, keeperMs ?? setup.nowMs);
  const kept = keptOf([...retired, keeper], { ...setup, nowMs });
  const beside = [...catalog.values()].filter((line) => line.head && !lineage.has(line));
  // Links must stay as long as they show that some line has been succeeded.
  const pinned = new Set(beside.flatMap((line) => succession.lineage(line, () => true)));
  const gone = new Set<StoredLine>();
  const isGone = (line: StoredLine) =>
    gone.has(line) || (line.objects.length === 0 && !pinned.has(line));
  return retired.flatMap((line) => {
    if (line.backups.some(({ name }) => kept.kept.has(name))) return expiredData(line, kept);
    if (!pinned.has(line) && succession.edgesOf(line).every(({ to }) => isGone(to))) gone.add(line);
    const linking = line.links.length > 0 ? "link" : "origin";
    return dataFirst(line).filter(({ kind }) => kind !== linking || gone.has(line));
  });
}

/**
 * Returns the earlier lines whose stores have stopped, oldest first. `keeper` is the line after
 * them. It may still be running, so only what it would delete itself may be deleted.
 */
function retiredLines(succession: Succession, setup: RetentionSetup) {
  const { store, settings } = setup;
  const lines = succession.lineage(store, (edge) => isDescent(edge) && edge.isWhole);
  const recent = recentLines(lines, succession, setup.nowMs);
  // Signs of life do not yet allow for the clock of a new line, which may be ahead.
  const nowMs = lines
    .slice(1, recent)
    .reduce((ms, { head }) => Math.min(ms, head?.atMs ?? ms), setup.nowMs);
  const mayRun = lines.filter((line, at) => at < recent || isAlive(line, nowMs));
  const keeper = mayRun.at(-1)!;
  const hasRival = succession.current.some(
    (line) => !succession.areEqual(line, store) && succession.areRelated(line, store),
  );
  const isAgreed = mayRun.every(({ homes }) => homes.at(-1)?.policy === policyOf(settings));
  const retired = isAgreed && !hasRival ? lines.slice(lines.indexOf(keeper) + 1).reverse() : [];
  return { lineage: new Set(lines), retired, keeper };
}

/**
 * Returns how many of `lines`, latest first, have had too little time to notice their successor.
 * Two lines may have different clocks, so the time between them counts only up to a limit.
 */
function recentLines(lines: readonly StoredLine[], succession: Succession, nowMs: number): number {
  const sinceSucceededMs = new Map<StoredLine, number>();
  const sinceEndedMs = new Map<StoredLine, number>();
  let count = 0;
  for (const [at, line] of lines.entries()) {
    if ((sinceSucceededMs.get(line) ?? 0) < noticeMs) count = at + 1;
    const endedMs = at === 0 ? nowMs : line.head?.atMs;
    const beganMs = (line.origin ?? line.homes[0])?.atMs ?? endedMs ?? 0;
    const elapsedMs = (sinceEndedMs.get(line) ?? 0) + Math.abs((endedMs ?? beganMs) - beganMs);
    // A line may have several successors, and the latest one counts.
    for (const { to } of succession.edgesOf(line)) {
      if (elapsedMs >= (sinceSucceededMs.get(to) ?? Number.POSITIVE_INFINITY)) continue;
      const gapMs = Math.min(Math.max(0, beganMs - (to.head?.atMs ?? beganMs)), noticeMs / 8);
      sinceSucceededMs.set(to, elapsedMs);
      sinceEndedMs.set(to, elapsedMs + gapMs);
    }
  }
  return count;
}

/** Version 0.4.0, whose lines have no home, says only once that it runs. */
function isAlive({ alive, homes }: StoredLine, nowMs: number): boolean {
  return alive !== undefined && nowMs - alive.atMs < (homes.length === 0 ? 30 * dayMs : ALIVE_MS);
}

/** Data that has lost its records would look like that of another store. */
function dataFirst({ objects, backups, pieces }: StoredLine): Stored[] {
  return [...new Set([...backups, ...pieces, ...objects])];
}

/**
 * Keeps the history of the last `backupsKept` intervals, however many backups they have. If the user
 * has set a count, only intervals and days with a backup count.
 */
function keptOf(
  lines: readonly StoredLine[],
  { store, isOwn, base, settings, nowMs }: RetentionSetup,
): Kept {
  const { backupsKept, backupDaysKept, backupIntervalMs } = settings;
  const backups = lines.flatMap((line) =>
    line === store ? line.backups.filter(isOwn) : line.backups,
  );
  const byId = new Map(lines.map((line) => [line.id, line]));
  const intervals = new Set<number>();
  // Pieces lead from the first backup of an interval to all later ones of its series.
  const firsts = new Map<string, StoredBackup>();
  const recent: StoredBackup[] = [];
  const fromMs = settings.hasFixedCount ? -Infinity : nowMs - backupsKept * backupIntervalMs;
  for (const backup of [...backups].reverse()) {
    const interval = Math.floor(backup.atMs / backupIntervalMs);
    if (intervals.add(interval).size > backupsKept) break;
    // The history begins with the last backup before `fromMs`.
    if (intervals.size > intervalsMin && recent.at(-1)!.atMs <= fromMs) break;
    recent.push(backup);
    const series = byId.get(backup.line)!.startOf(backup)?.series ?? backup.line;
    firsts.set(`${interval} ${series}`, backup);
  }
  const newest = [...firsts.values(), ...recent.slice(0, backupsKept), base];
  const continued = new Set(newest.flatMap((one) => one?.name ?? []));
  const daily = lastOfDays(backups, backupDaysKept)
    .filter(({ atMs }) => settings.hasFixedDays || nowMs - atMs < backupDaysKept * dayMs)
    .map(({ name }) => name);
  return { kept: new Set([...continued, ...daily]), continued };
}

function lastOfDays(backups: readonly StoredBackup[], days: number): StoredBackup[] {
  const last = new Map<number, StoredBackup>();
  for (const backup of [...backups].reverse()) {
    const day = Math.floor(backup.atMs / dayMs);
    if (last.size < days && !last.has(day)) last.set(day, backup);
  }
  return [...last.values()];
}

function expiredData(store: StoredLine, { kept, continued }: Kept): Stored[] {
  const keptFrom = new Map<string, number>();
  for (const backup of store.backups) {
    const start = continued.has(backup.name) ? store.startOf(backup) : undefined;
    if (start === undefined) continue;
    const { series, position } = start;
    keptFrom.set(series, Math.min(position.index, keptFrom.get(series) ?? position.index));
  }
  const keptStems = new Set(store.backups.filter(({ name }) => kept.has(name)).map(stemOf));
  return dataFirst(store).filter((one) => {
    if (one.kind === "backup") return !kept.has(one.name);
    if (one.kind === "start" || one.kind === "quiet") return !keptStems.has(stemOf(one));
    return one.kind === "piece" && one.from.index < (keptFrom.get(one.series) ?? Infinity);
  });
}
