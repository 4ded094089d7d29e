import type { Clock } from "../../../base/ports/clock.ts";
import { type Catalog, catalogOf, type StoredLine } from "../catalog/stored-line.ts";
import { compareProgress, type Progress, parseName } from "../format/backup-name.ts";
import type { BackupTarget, TargetEntry } from "../targets/backup-target.ts";
import type { BackedUpNode } from "./backed-up-node.ts";
import type { ContinuousBackup } from "./continuous-backup.ts";
import type { OwnLine } from "./own-line.ts";
import { LISTING_MS_MAX } from "./retention.ts";

export interface ListingsSetup {
  readonly node: BackedUpNode;
  readonly line: OwnLine;
  readonly continuous: ContinuousBackup | undefined;
  readonly clock: Pick<Clock, "nowMs">;
}

/** A running store, and what a listing of its target has shown. */
export interface Listing {
  readonly catalog: Catalog;
  readonly store: StoredLine;
  readonly state: Progress;
}

/** How often a store that writes lists its target. */
const busyMs = 60_000;
/** The first wait after another store has been seen to write. Each quiet listing doubles it. */
const alertMs = 5_000;
/** S3 lists this many objects in one request. */
const pageEntries = 1_000;
/** Beyond this many, uploads are recognized by their revision alone. */
const uploadsMax = 4_096;

/** Lists the target, to notice objects that are gone and stores that share it. */
export class Listings {
  readonly #setup: ListingsSetup;
  /** The names that this tenure has begun to write, apart from those up to `#ownUpTo`. */
  readonly #uploads = new Set<string>();
  #ownUpTo: Progress | undefined;
  /** Of a large target, the entries that a partial listing takes over. */
  #remembered: readonly TargetEntry[] | undefined;
  /** The ends of the other lines, as text. */
  #others = "";
  /** When `#others` last changed. */
  #changedMs = Number.NEGATIVE_INFINITY;
  #listedMs: number | undefined;
  #wholeMs = 0;
  #quietMs = LISTING_MS_MAX;
  #hasUploaded = false;

  constructor(setup: ListingsSetup) {
    this.#setup = setup;
  }

  /** Whether it is time for `check`. */
  get isDue(): boolean {
    const { continuous, clock } = this.#setup;
    if (this.#listedMs === undefined) return false;
    const isBusy = this.#hasUploaded || continuous?.pending !== undefined;
    return clock.nowMs() - this.#listedMs >= Math.min(this.#quietMs, isBusy ? busyMs : Infinity);
  }

  /** Call before each upload. */
  uploading(name: string): void {
    if (this.#uploads.size === uploadsMax) {
      const uploaded = [...this.#uploads].flatMap((one) => parseName(one) ?? []);
      this.#ownUpTo = [this.#ownUpTo!, ...uploaded].sort(compareProgress).at(-1);
      this.#uploads.clear();
    }
    this.#uploads.add(name);
    this.#listedMs ??= this.#setup.clock.nowMs();
    this.#hasUploaded = this.#setup.continuous !== undefined;
  }

  /** Lists everything, and settles which line is the store's. Must not run beside a full backup. */
  async list(target: BackupTarget, signal: AbortSignal): Promise<Listing> {
    const { node, line, continuous } = this.#setup;
    const before = continuous?.end;
    const catalog = await this.#read(target, undefined);
    const state = await node.catchUp(signal);
    await line.find(target, catalog);
    this.#ownUpTo ??= node.opening();
    continuous?.check(target, line.in(catalog), before);
    this.#schedule(catalog);
    const common = this.#checkForClone(line.in(catalog));
    if (common !== undefined) line.leave(catalog, common);
    return { catalog, store: line.in(catalog), state };
  }

  /** Like `list`, at any time after it. Skips the old objects of a large target. */
  async check(target: BackupTarget): Promise<void> {
    const { line, continuous } = this.#setup;
    const before = continuous?.end;
    const catalog = await this.#read(target, before && [...before.names].sort()[0]);
    continuous?.check(target, line.in(catalog), before);
    this.#schedule(catalog);
    this.#checkForClone(line.in(catalog));
    await line.review(target, catalog);
  }

  async #read(target: BackupTarget, from: string | undefined): Promise<Catalog> {
    const nowMs = this.#setup.clock.nowMs();
    // A store whose clock is behind writes names that only a whole listing shows.
    if (nowMs - this.#wholeMs >= LISTING_MS_MAX) this.#remembered = undefined;
    const after = this.#remembered && from?.slice(0, -1);
    if (after === undefined) this.#wholeMs = nowMs;
    const older = after ? this.#remembered!.filter(({ name }) => name <= after) : [];
    if (this.#listedMs !== undefined) this.#listedMs = nowMs;
    this.#hasUploaded = false;
    try {
      const listed = await target.list(after);
      const catalog = catalogOf(older.concat(listed.filter(({ name }) => name > (after ?? ""))));
      const isLarge = after !== undefined || listed.length > pageEntries;
      this.#remembered = isLarge
        ? [...catalog.values()].flatMap((line) => line.outline)
        : undefined;
      return catalog;
    } catch (error) {
      this.#quietMs = Math.min(this.#quietMs, busyMs);
      throw error;
    }
  }

  #schedule(catalog: Catalog): void {
    const { line, clock } = this.#setup;
    const store = line.in(catalog);
    const others = [...catalog.values()]
      .flatMap((one) => (one === store ? [] : (one.head?.name ?? [])))
      .join();
    // Stores that permanently share a target need not watch each other closely.
    const soonMs = line.conflict === undefined ? alertMs : busyMs;
    const latestMs = line.conflict?.isFork ? busyMs : LISTING_MS_MAX;
    if (others !== this.#others) this.#changedMs = clock.nowMs();
    this.#quietMs = Math.min(Math.max(soonMs, clock.nowMs() - this.#changedMs), latestMs);
    this.#others = others;
    if (store.head !== undefined) this.#listedMs ??= clock.nowMs();
  }

  /** If a clone of this disk uploads to `store`, ends the series and returns what both have. */
  #checkForClone(store: StoredLine): Progress | undefined {
    const { node, continuous } = this.#setup;
    const foreign = [...store.pieces, ...store.backups].find(
      (one) =>
        one.author === node.author &&
        compareProgress(one, this.#ownUpTo!) > 0 &&
        !this.#uploads.has(one.name),
    );
    if (foreign === undefined) return undefined;
    continuous?.distrust("a copy of this directory uploads to the same series");
    const index = foreign.kind === "piece" ? foreign.from.index : 0;
    const before = store.pieces.filter(({ to }) => to.index <= index);
    return [node.opening(), ...before].sort(compareProgress).at(-1);
  }
}
