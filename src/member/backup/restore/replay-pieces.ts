import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { KvStateMachine } from "../../../store/kv/kv-state-machine.ts";
import { pointText, type RestoreLimit, type RestorePlan } from "../catalog/choose-backup.ts";
import { readCatalog, type StoredLine } from "../catalog/stored-line.ts";
import type { BackupKey } from "../format/backup-key.ts";
import type { StoredPiece } from "../format/backup-name.ts";
import { nextTurn, type OfflinePages } from "../format/offline-pages.ts";
import { type CommandGroup, groupsOf } from "../format/piece-format.ts";
import { readPiece } from "../targets/backup-source.ts";
import type { BackupTarget } from "../targets/backup-target.ts";

export interface ReplaySetup {
  readonly target: BackupTarget;
  readonly key: BackupKey;
  readonly plan: RestorePlan;
  readonly until: RestoreLimit | undefined;
  /** Holds the plan's backup. */
  readonly machine: KvStateMachine;
  readonly pages: OfflinePages | undefined;
}

/** How far a replay has come. */
export interface Replayed {
  /** The time of the last write in the state. */
  atMs: number;
  pieces: number;
  /** Whether the limit has been reached. */
  isComplete: boolean;
  /** Why the next piece cannot be used. */
  damage?: EngineError;
  /** Set if the limit has left out writes whose time is unknown. They were made before `atMs`. */
  late?: Pick<CommandGroup, "atMs" | "revision">;
  /** The store as of the last listing. */
  store: StoredLine;
}

/** A download holds one piece in memory. */
const downloadsMax = 8;
/** A running store merges and deletes pieces while they are read. */
const listingsMax = 10;
/** A store that is being replaced may upload its last writes during the restore. */
const catchUpsMax = 3;

/** Applies the pieces after a backup, up to the limit or to the first that is damaged. */
export async function replayPieces(setup: ReplaySetup): Promise<Replayed> {
  const { target, plan, machine } = setup;
  const isComplete = hasReached(machine, setup.until);
  const replayed: Replayed = { atMs: plan.backup.atMs, pieces: 0, isComplete, store: plan.store };
  for (let listings = 1; ; listings++) {
    const pieces = replayed.store.piecesAfter(plan.backup);
    const needed = pieces.filter(({ to }) => to.index > machine.lastApplied);
    const failed = await replayAll(needed, setup, replayed);
    if (failed === undefined) {
      if (replayed.isComplete || setup.until !== undefined || listings > catchUpsMax)
        return replayed;
      const store = (await readCatalog(target)).get(plan.store.id);
      const last = store?.lastPieceAfter(plan.backup);
      if (last === undefined || last !== store?.head || last.to.index <= machine.lastApplied)
        return replayed;
      replayed.store = store;
      continue;
    }
    const { piece, error } = failed;
    if (isEngineError(error, "DATA_CORRUPTION")) return { ...replayed, damage: error };
    const store = (await readCatalog(target)).get(plan.store.id);
    const isGone = store?.pieces.every(({ name }) => name !== piece.name);
    if (!isGone || listings === listingsMax) throw error;
    replayed.store = store!;
  }
}

/** Resolves to the first piece that cannot be read, if any. */
async function replayAll(pieces: readonly StoredPiece[], setup: ReplaySetup, replayed: Replayed) {
  const { target, key } = setup;
  const download = (piece: StoredPiece) =>
    readPiece(target, piece, key)
      .then((body) => {
        const { from, to, name } = piece;
        return { groups: () => groupsOf(body, from.index, to.index, target.describe(name)) };
      })
      .catch((error: unknown) => ({ error }));
  const downloads = pieces.slice(0, downloadsMax).map(download);
  for (const [at, piece] of pieces.entries()) {
    if (replayed.isComplete) break;
    const downloaded = await downloads.shift()!;
    if ("error" in downloaded) return { piece, error: downloaded.error };
    const next = pieces[at + downloadsMax];
    if (next !== undefined) downloads.push(download(next));
    await applyPiece(piece, downloaded.groups(), setup, replayed);
    replayed.pieces++;
    await nextTurn();
  }
  return undefined;
}

async function applyPiece(
  piece: StoredPiece,
  groups: readonly CommandGroup[],
  { machine, pages, until, target }: ReplaySetup,
  replayed: Replayed,
): Promise<void> {
  const mismatch = (what: string): EngineError =>
    new EngineError(
      "DATA_CORRUPTION",
      `${target.describe(piece.name)} does not continue the backup: ${what}; ` +
        `restore with --until a point before ${pointText({ ...replayed, revision: machine.revision })}`,
    );
  if (piece.from.index > machine.lastApplied)
    throw mismatch(`entry ${piece.from.index} is missing`);
  for (const { commands, index, atMs, revision, isLate } of groups) {
    if (index <= machine.lastApplied) continue;
    replayed.isComplete = until?.kind === "time" && atMs > until.atMs;
    if (replayed.isComplete) {
      if (isLate && revision !== machine.revision) replayed.late = { atMs, revision };
      return;
    }
    for (const logged of commands) {
      if (logged.index <= machine.lastApplied) continue;
      if (pages?.isFull) await pages.relieve();
      skipTo(machine, logged.index - 1);
      machine.apply(logged.index as LogIndex, logged.command);
      if (!hasReached(machine, until)) continue;
      Object.assign(replayed, { atMs, isComplete: true });
      return;
    }
    skipTo(machine, index);
    if (revision !== undefined && revision !== machine.revision) {
      throw mismatch(`entry ${index} must lead to revision ${revision}`);
    }
    replayed.atMs = atMs;
  }
}

function hasReached({ revision }: KvStateMachine, until: RestoreLimit | undefined): boolean {
  return until?.kind === "revision" && revision >= until.revision;
}

function skipTo(machine: KvStateMachine, index: number): void {
  while (machine.lastApplied < index) machine.skip((machine.lastApplied + 1) as LogIndex);
}
