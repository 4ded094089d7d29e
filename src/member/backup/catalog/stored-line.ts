import { RESTORED_REVISION_GAP } from "../../../store/kv/snapshot/restore-backup.ts";
import {
  clusterOf,
  compareProgress,
  type LogPosition,
  NO_PROGRESS,
  type Progress,
  parseName,
  positionText,
  type Stored,
  type StoredBackup,
  type StoredPiece,
  stemOf,
} from "../format/backup-name.ts";
import type { BackupTarget, TargetEntry } from "../targets/backup-target.ts";

/** A target's objects by line. */
export type Catalog = ReadonlyMap<string, StoredLine>;

export async function readCatalog(target: Pick<BackupTarget, "list">): Promise<Catalog> {
  return catalogOf(await target.list());
}

export function catalogOf(entries: readonly TargetEntry[]): Catalog {
  const objects = entries.flatMap(({ name, bytes }) => parseName(name, bytes) ?? []);
  const lines = [...Map.groupBy(objects, ({ line }) => line)];
  return new Map(lines.map(([id, own]) => [id, new StoredLine(id, own)]));
}

/** All that a target holds of one line. */
export class StoredLine {
  readonly id: string;
  readonly clusterId: string;
  /** Oldest first, like `backups` and `pieces`. */
  readonly objects: readonly Stored[];
  readonly backups: readonly StoredBackup[];
  readonly pieces: readonly StoredPiece[];
  /** The newest backup or piece. */
  readonly head: StoredBackup | StoredPiece | undefined;
  readonly origin: Stored<"origin"> | undefined;
  readonly links: readonly Stored<"link">[];
  readonly homes: readonly Stored<"home">[];
  /** The newest sign that the store still runs. */
  readonly alive: Stored<"alive"> | undefined;
  /** The line has no writes of its own up to `birth`, and none after `written`. */
  readonly birth: Progress;
  readonly written: Progress;
  readonly #starts: ReadonlyMap<string, Stored<"start">>;
  readonly #piecesFrom: ReadonlyMap<string, readonly StoredPiece[]>;
  /** The furthest piece that can be reached from each position. */
  #furthest: Map<string, StoredPiece> | undefined;

  constructor(id: string, objects: readonly Stored[]) {
    this.id = id;
    this.clusterId = clusterOf(id);
    this.objects = [...objects].sort((a, b) => compareProgress(a, b) || a.atMs - b.atMs);
    this.backups = this.objects.filter((one) => one.kind === "backup");
    this.pieces = this.objects.filter((one) => one.kind === "piece");
    this.head = this.objects.filter((one) => one.kind === "backup" || one.kind === "piece").at(-1);
    this.origin = this.objects.find((one) => one.kind === "origin");
    this.links = this.objects.filter((one) => one.kind === "link");
    this.homes = this.objects.filter((one) => one.kind === "home");
    this.alive = this.objects.filter((one) => one.kind === "alive").at(-1);
    this.birth = this.homes.at(-1) ?? NO_PROGRESS;
    this.written = lastWrite(this.objects);
    const starts = this.objects.filter((one) => one.kind === "start");
    this.#starts = new Map(starts.map((start) => [stemOf(start), start]));
    this.#piecesFrom = Map.groupBy(this.pieces, (piece) => linkOf(piece, piece.from));
  }

  get hasWrites(): boolean {
    return compareProgress(this.written, this.birth) > 0;
  }

  /** The oldest backup or piece that has all writes. It has about the time of the last one. */
  get lastWrite(): StoredBackup | StoredPiece | undefined {
    return [...this.pieces, ...this.backups]
      .filter((one) => compareProgress(one, this.written) >= 0)
      .sort((a, b) => a.atMs - b.atMs)[0];
  }

  /** The revision from which to count the line's writes. The jump of a restore does not count. */
  get firstRevision(): number {
    const first = this.backups[0]?.revision ?? 0;
    return first - this.birth.revision < RESTORED_REVISION_GAP ? this.birth.revision : first;
  }

  /** The generation of the line's latest link, or 0. */
  get generation(): number {
    return latestGeneration(this.links);
  }

  generationFor({ id }: StoredLine): number {
    return latestGeneration(this.links.filter(({ other }) => other === id));
  }

  /** The objects that decide the succession. */
  get outline(): Stored[] {
    const ends: unknown[] = [this.head, this.written];
    return this.objects.filter((one) => one.kind !== "piece" || ends.includes(one));
  }

  /** Returns `undefined` for a backup that was taken without continuous backup. */
  startOf(backup: StoredBackup): Stored<"start"> | undefined {
    const start = this.#starts.get(stemOf(backup));
    return start?.isEncrypted === backup.isEncrypted ? start : undefined;
  }

  /** Returns the fewest pieces that lead from `backup` as far as the target is whole. */
  piecesAfter(backup: StoredBackup): StoredPiece[] {
    const [start, last] = [this.startOf(backup), this.lastPieceAfter(backup)];
    return (start && last && this.piecesBetween(start, last.to)) ?? [];
  }

  /** Returns the piece at which `piecesAfter` ends. It is cheap enough to ask for every backup. */
  lastPieceAfter(backup: StoredBackup): StoredPiece | undefined {
    const start = this.startOf(backup);
    this.#furthest ??= furthestPieces(this.pieces);
    return start && this.#furthest.get(linkOf(start, start.position));
  }

  /** Returns the fewest pieces that lead from `start` to `end`, or `undefined` if none do. */
  piecesBetween(start: Stored<"start">, end: LogPosition): StoredPiece[] | undefined {
    if (positionText(end) === positionText(start.position)) return [];
    const reached = this.#reachedFrom(start);
    const last = reached.get(linkOf(start, end));
    return last && pathTo(reached, last);
  }

  /** Maps each position that can be reached to the last piece of the shortest path to it. */
  #reachedFrom(start: Stored<"start">): Map<string, StoredPiece> {
    const reached = new Map<string, StoredPiece>();
    const links = [linkOf(start, start.position)];
    for (const link of links) {
      for (const piece of this.#piecesFrom.get(link) ?? []) {
        const next = linkOf(piece, piece.to);
        if (reached.has(next)) continue;
        reached.set(next, piece);
        links.push(next);
      }
    }
    return reached;
  }
}

function lastWrite(objects: readonly Stored[]): Progress {
  const quiet = new Map(
    objects.flatMap((one) => (one.kind === "quiet" ? [[stemOf(one), one.since]] : [])),
  );
  const ends = objects.flatMap((one): Progress[] => {
    if (one.kind === "backup")
      return [{ ...one, revision: quiet.get(stemOf(one)) ?? one.revision }];
    return one.kind === "piece" && !one.isTransient ? [one] : [];
  });
  return ends.sort(compareProgress).at(-1) ?? NO_PROGRESS;
}

function latestGeneration(links: readonly Stored<"link">[]): number {
  return links.reduce((latest, { generation }) => Math.max(latest, generation), 0);
}

function furthestPieces(pieces: readonly StoredPiece[]): Map<string, StoredPiece> {
  const furthest = new Map<string, StoredPiece>();
  for (const piece of [...pieces].sort((a, b) => b.from.index - a.from.index)) {
    const link = linkOf(piece, piece.from);
    const end = furthest.get(linkOf(piece, piece.to)) ?? piece;
    if (end.to.index > (furthest.get(link)?.to.index ?? 0)) furthest.set(link, end);
  }
  return furthest;
}

function pathTo(
  reached: ReadonlyMap<string, StoredPiece>,
  last: StoredPiece | undefined,
): StoredPiece[] {
  const path: StoredPiece[] = [];
  for (let piece = last; piece; piece = reached.get(linkOf(piece, piece.from))) path.push(piece);
  return path.reverse();
}

/** A plain piece never continues an encrypted series, because anyone could have written it. */
function linkOf({ series, isEncrypted }: Stored<"start" | "piece">, position: LogPosition): string {
  return `${series} ${isEncrypted} ${positionText(position)}`;
}
