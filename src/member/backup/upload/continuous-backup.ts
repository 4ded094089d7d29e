import { randomBytes } from "node:crypto";
import { EngineError, isEngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Logger } from "../../../base/ports/logger.ts";
import type { StoredLine } from "../catalog/stored-line.ts";
import type { BackupKey } from "../format/backup-key.ts";
import {
  compareProgress,
  type LogPosition,
  named,
  type Stored,
  type StoredBackup,
  type StoredPiece,
} from "../format/backup-name.ts";
import { readPiece, writePiece } from "../targets/backup-source.ts";
import type { BackupTarget } from "../targets/backup-target.ts";
import type { BackedUpNode, BackupCounters } from "./backed-up-node.ts";
import { cutPiece, PIECE_BYTES_MAX, positionAt, startAt } from "./cut-piece.ts";
import type { AppliedState, WriteMark, WriteTimes } from "./write-times.ts";

export interface ContinuousBackupSetup {
  readonly node: BackedUpNode;
  readonly times: WriteTimes;
  readonly key: BackupKey;
  readonly clock: Pick<Clock, "wallMs" | "nowMs">;
  readonly logger: Logger;
  readonly counters: BackupCounters;
}

/** The newest full backup of a series, and the pieces that lead from it to the series' end. */
interface Chain {
  base: StoredBackup;
  start: Stored<"start">;
  pieces: StoredPiece[];
}

/** The end of a series at some moment. */
export interface ChainEnd {
  readonly chain: Chain;
  readonly position: LogPosition;
  /** The objects that a restore to this end needs. */
  readonly names: readonly string[];
}

/** This many pieces of one level are merged into one of the next. */
const mergedPieces = 16;
/** Pieces are merged from memory, because a target may refuse downloads or charge for them. */
const heldBytesMax = 2 * PIECE_BYTES_MAX;
/** How many series a new leader tries to continue. There are several only if stores share an id. */
const seriesTriedMax = 3;

/**
 * Uploads the applied log in pieces (rule: continuous-backup). `upload` and `check` may run beside
 * the other methods, but those must run one at a time.
 */
export class ContinuousBackup {
  /** A backup that must not be continued. Deleting it may have failed. */
  #damaged: string | undefined;
  readonly #setup: ContinuousBackupSetup;
  #chain: Chain | undefined;
  /** The state that the target is known to have, even if the series cannot be continued. */
  #saved: (AppliedState & { readonly atMs: number }) | undefined;
  /** The entry from which on the log is needed while there is no chain. */
  #neededFrom: number | undefined = 0;
  /** The newest pieces that this process has uploaded. Only these are merged. */
  readonly #bodies = new Map<StoredPiece, Uint8Array>();
  /** Whether the target has ever lost an object. It may then lack writes of any age. */
  #hasLostData = false;
  /** No series that ends at or before this entry can be continued. */
  #unreadableAfter = -1;

  constructor(setup: ContinuousBackupSetup) {
    this.#setup = setup;
  }

  /** The backup that new pieces continue. Without one, a full backup is needed. */
  get base(): StoredBackup | undefined {
    return this.#chain?.base;
  }

  get bytesSinceBase(): number {
    return this.#chain?.pieces.reduce((sum, { bytes }) => sum + bytes, 0) ?? 0;
  }

  get end(): ChainEnd | undefined {
    const chain = this.#chain;
    return chain && { chain, position: endOf(chain), names: namesOf(chain) };
  }

  /** The first entry that the log must keep. The next leader checks the last uploaded one. */
  get neededFrom(): number | undefined {
    return this.#chain === undefined ? this.#neededFrom : endOf(this.#chain).index;
  }

  /** The oldest change that the target is not known to have. */
  get pending(): WriteMark | undefined {
    return this.#setup.times.firstBeyond(this.#saved ?? { index: 0, revision: 0, authRevision: 0 });
  }

  /** The target has every write that was acknowledged this long ago. `undefined` if unknown. */
  get lagMs(): number | undefined {
    const { clock } = this.#setup;
    const { pending } = this;
    if (pending === undefined) return 0;
    if (this.#saved === undefined && this.#hasLostData) return undefined;
    if (pending.sinceMs !== undefined) return Math.ceil(clock.nowMs() - pending.sinceMs);
    const lagMs = this.#saved && Math.ceil(clock.wallMs() - this.#saved.atMs);
    return lagMs !== undefined && lagMs > 0 ? lagMs : undefined;
  }

  /** Ends the series if a listing lacks a part of it. `before` is `end` from before the listing. */
  check(target: BackupTarget, store: StoredLine, before: ChainEnd | undefined): void {
    if (before === undefined || before.chain !== this.#chain) return;
    const { chain, position, names } = before;
    const [listed, needed] = [
      new Set(store.objects.map(({ name }) => name)),
      new Set(namesOf(chain)),
    ];
    if (names.every((name) => listed.has(name) || !needed.has(name))) return;
    // The previous leader may have merged pieces after this one took over.
    const hasBase = listed.has(chain.base.name) && listed.has(chain.start.name);
    if (hasBase && store.piecesBetween(chain.start, position) !== undefined) return;
    this.distrust(`${target.describe("")} has lost a backup or piece`);
  }

  /** Looks for a series that this node's log continues, unless it has one. */
  async resume(target: BackupTarget, store: StoredLine): Promise<void> {
    if (this.#chain !== undefined) return;
    const { node, key, logger } = this.#setup;
    const tried = new Set<string>();
    for (const base of [...store.backups].reverse()) {
      const start = store.startOf(base);
      if (start === undefined || tried.has(start.series) || tried.size === seriesTriedMax) continue;
      tried.add(start.series);
      if (base.name === this.#damaged || start.isEncrypted !== key.isSet) continue;
      const chain = { base, start, pieces: store.piecesAfter(base) };
      const end = endOf(chain);
      if (end.index <= this.#unreadableAfter) continue;
      if ((await positionAt(node, end.index))?.tag !== end.tag) continue;
      try {
        // Only a download shows that the key is still the same.
        if (key.isSet) await readPiece(target, start, key.first);
        return this.#adopt(chain);
      } catch (error) {
        if (!isEngineError(error) || error.code === "CLOSED") throw error;
        const isChanged = key.first !== key && error.message.includes(" is encrypted");
        logger.warn(
          `taking a new backup, because ${isChanged ? "backupKey has changed" : error.message}`,
        );
      }
    }
    const isFirstListing = this.#neededFrom === 0;
    this.#neededFrom = undefined;
    if (isFirstListing && tried.size > 0)
      this.#broken(`${target.describe("")} has no series that this node can continue`);
  }

  /** Call before a full backup is taken, and pass the result to `follow`. */
  beforeBackup(): ChainEnd | undefined {
    this.#neededFrom = this.#setup.node.lastApplied();
    return this.end;
  }

  /** Makes new pieces continue `base`, a backup of the log up to the entry `index`. */
  async follow(target: BackupTarget, base: StoredBackup, index: number, before?: ChainEnd) {
    const { node, key } = this.#setup;
    const kept = before?.chain === this.#chain ? before : undefined;
    const position = kept?.position ?? (await startAt(node, index));
    if (position === undefined) {
      const message = `the log was purged while ${target.describe(base.name)} was being uploaded`;
      throw new EngineError(
        "STORAGE_IO_ERROR",
        `${message}; the target is too slow for the writes`,
      );
    }
    const series = kept?.chain.start.series ?? randomBytes(4).toString("hex");
    const start = named(base, { kind: "start", series, position });
    await writePiece(target, start, key, new Uint8Array(0));
    const pieces = kept?.chain.pieces.filter(({ from }) => from.index >= position.index) ?? [];
    if (kept === undefined) this.#adopt({ base, start, pieces });
    else Object.assign(kept.chain, { base, start, pieces });
    return start;
  }

  /** Uploads all changes that have been applied so far. Does nothing without a chain. */
  async upload(target: BackupTarget, signal: AbortSignal): Promise<void> {
    const { node, times, key, counters } = this.#setup;
    const chain = this.#chain;
    const goal = times.last;
    while (chain !== undefined && chain === this.#chain && goal !== undefined) {
      const [from, saved] = [endOf(chain), this.#saved!];
      if (from.index >= goal.index || compareProgress(goal, saved) <= 0) return;
      const cut = await cutPiece(node, from.index, times.after(from.index), signal);
      if (chain !== this.#chain) return;
      if (cut === undefined) {
        this.#unreadableAfter = from.index;
        return this.#lose(`the log no longer has entry ${from.index + 1}`);
      }
      const { body, to, reached = saved } = cut;
      const isTransient =
        reached.index === to.index &&
        reached.authRevision === saved.authRevision &&
        !node.hasWrites(saved.revision, reached.revision);
      const { series } = chain.start;
      const ending = { kind: "piece", series, from, to, level: 0, isTransient } as const;
      const facts = { ...chain.start, ...reached, author: node.author };
      const piece = named(facts, ending, body.length);
      await writePiece(target, piece, key, body);
      counters.piecesSaved++;
      chain.pieces.push(piece);
      this.#hold(piece, body);
      if (chain === this.#chain) this.#reach(piece, to.index);
    }
  }

  /** Whether `merge` has something to do. */
  get canMerge(): boolean {
    return mergeable(this.#chain?.pieces ?? [], this.#bodies) !== undefined;
  }

  /** Replaces one run of small pieces with a single piece, and resolves to the replaced ones. */
  async merge(target: BackupTarget): Promise<readonly StoredPiece[]> {
    const { node, key, counters } = this.#setup;
    const chain = this.#chain;
    const run = chain && mergeable(chain.pieces, this.#bodies);
    if (chain === undefined || run === undefined) return [];
    const bodies = run.map((piece) => this.#bodies.get(piece)!);
    const [body, { from, level }, last] = [Buffer.concat(bodies), run[0]!, run.at(-1)!];
    const ending = {
      kind: "piece",
      series: last.series,
      from,
      to: last.to,
      level: level + 1,
      isTransient: last.isTransient,
    } as const;
    const merged = named({ ...last, author: node.author }, ending, body.length);
    await writePiece(target, merged, key, body);
    counters.piecesMerged++;
    chain.pieces.splice(chain.pieces.indexOf(run[0]!), run.length, merged);
    this.#hold(merged, body);
    return run;
  }

  /** Returns the pieces within the chain's span that it does not use, such as merged ones. */
  unneeded(store: StoredLine): StoredPiece[] {
    const chain = this.#chain;
    if (chain === undefined) return [];
    const { series, position } = chain.start;
    const listed = store.piecesAfter(chain.base);
    const used = new Set([...chain.pieces, ...listed].map(({ name }) => name));
    return store.pieces.filter(
      ({ name, from, to, ...piece }) =>
        piece.series === series &&
        from.index >= position.index &&
        to.index < endOf(chain).index &&
        !used.has(name),
    );
  }

  #hold(piece: StoredPiece, body: Uint8Array): void {
    // The copy drops the buffer's spare room. A large piece is not worth merging.
    if (body.length <= PIECE_BYTES_MAX / 4) this.#bodies.set(piece, new Uint8Array(body));
    const needed = new Set(this.#chain?.pieces);
    let bytes = 0;
    for (const held of [...this.#bodies.keys()].reverse()) {
      if (needed.has(held)) bytes += held.bytes;
      if (!needed.has(held) || bytes > heldBytesMax) this.#bodies.delete(held);
    }
  }

  #adopt(chain: Chain): void {
    this.#chain = chain;
    this.#reach(chain.pieces.at(-1) ?? chain.base, endOf(chain).index);
  }

  #reach({ revision, authRevision, atMs }: Stored, index: number): void {
    this.#saved = { index, revision, authRevision, atMs };
    this.#setup.times.forgetBefore(index);
  }

  /** Stops relying on a backup that has turned out to be damaged. */
  discard({ name }: StoredBackup, reason: string): void {
    this.#damaged = name;
    if (name === this.base?.name) this.distrust(reason);
  }

  /** Ends the series, because the target no longer has what was uploaded. */
  distrust(reason: string): void {
    this.#saved = undefined;
    this.#hasLostData = true;
    this.#lose(reason);
  }

  #lose(reason: string): void {
    if (this.#chain === undefined) return;
    this.#chain = undefined;
    this.#neededFrom = undefined;
    this.#broken(reason);
  }

  #broken(reason: string): void {
    this.#setup.counters.seriesBroken++;
    this.#setup.logger.warn(`continuous backup starts over, because ${reason}`);
  }
}

function endOf({ start, pieces }: Chain): LogPosition {
  return pieces.at(-1)?.to ?? start.position;
}

function namesOf({ base, start, pieces }: Chain): string[] {
  return [base, start, ...pieces].map(({ name }) => name);
}

/** Returns the first run of held pieces of one level that fits into one piece. */
function mergeable(
  pieces: readonly StoredPiece[],
  held: ReadonlyMap<StoredPiece, unknown>,
): StoredPiece[] | undefined {
  let [first, bytes] = [0, 0];
  for (const [at, piece] of pieces.entries()) {
    if (!held.has(piece)) {
      [first, bytes] = [at + 1, 0];
      continue;
    }
    if (piece.level !== pieces[first]!.level) [first, bytes] = [at, 0];
    bytes += piece.bytes;
    while (bytes > PIECE_BYTES_MAX && first < at) bytes -= pieces[first++]!.bytes;
    if (at + 1 - first < mergedPieces) continue;
    if (!piece.isTransient) return pieces.slice(first, at + 1);
    // Merging transient pieces into earlier writes would make those writes look newer.
    const run = pieces.slice(at + 1 - mergedPieces, at + 1);
    if (run.every(({ isTransient }) => isTransient)) return run;
  }
  return undefined;
}
