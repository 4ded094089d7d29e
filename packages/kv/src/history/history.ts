import { BTree } from "../btree.js";
import type { KeyRange } from "../prefix-range.js";
import { compareKeys } from "../prefix-range.js";
import type { KvRecord } from "../records/record.js";
import type { EventChunk } from "./event-chunk.js";
import { EventLog, type PutVisitor, visitEvents } from "./event-log.js";
import type { EventVisitor, KvEvent } from "./kv-event.js";
import { PageCounts } from "./page-counts.js";
import type { RevisionEvents } from "./revision-events.js";

/** How far back the store remembers. */
export interface HistoryBounds {
  /** The oldest revision that can be read; older ones are compacted. */
  readonly oldestRevision: number;
  /**
   * The oldest revision whose events are there. That is `oldestRevision`, but behind a snapshot
   * without history: its own state can be read, and what made it is not known.
   */
  readonly oldestEventRevision: number;
}

/** The events of a history as it is, or as it was when a view was taken. */
export interface HistoryEvents extends HistoryBounds {
  /** Visits the events of the revisions [`from`, `to`), which are not compacted. */
  visit(from: number, to: number, visit: EventVisitor, skipped?: number): void;
}

/** A key that is gone, and the revision that deleted it. */
export type Tombstone = readonly [key: string, revision: number];

/** What the history keeps in memory. */
export interface HistorySize {
  readonly events: number;
  readonly bytes: number;
}

/**
 * What the revisions of the store did, back to a boundary that only commands of the log move
 * (rule R16).
 *
 * Keys that are gone are found by the revision that deleted them, as long as one can be read in
 * which they were there. Compaction moves the boundary, and no more; memory is given back
 * by `sweep`, in bounded steps. How far that has come is no part of the state.
 */
export class History implements HistoryEvents {
  readonly #log = new EventLog();
  /** Keys that are gone, and the revisions that deleted them. */
  readonly #tombstones = new BTree<string, number>(undefined, compareKeys);
  #oldestRevision: number;
  #oldestEventRevision: number;
  /** What ranges held at past revisions, for the pages that follow. No part of the state. */
  readonly counts = new PageCounts();
  /** How many events of the first chunk were swept. */
  #swept = 0;

  constructor(bounds: HistoryBounds = { oldestRevision: 0, oldestEventRevision: 1 }) {
    this.#oldestRevision = bounds.oldestRevision;
    this.#oldestEventRevision = bounds.oldestEventRevision;
  }

  get oldestRevision(): number {
    return this.#oldestRevision;
  }

  get oldestEventRevision(): number {
    return this.#oldestEventRevision;
  }

  /** The oldest revision from which no event is missing: that of a `begin` has none. */
  get wholeSince(): number {
    return this.#oldestRevision === 0 ? 1 : this.#oldestEventRevision;
  }

  /** Adds what a revision, the newest, does to a key. */
  add(
    revision: number,
    key: string,
    record: KvRecord | undefined,
    previous: KvRecord | undefined,
  ): void {
    const deletedRevision = previous === undefined ? this.#unbury(key) : 0;
    this.#log.add(revision, key, record, previous, deletedRevision);
    if (record === undefined) this.#tombstones.set(key, revision);
  }

  /** Takes it that revision 1 has no events, before there are any. */
  begin(): void {
    this.#oldestEventRevision = 2;
  }

  /** Makes `revision`, at most the present one, the oldest that can be read. */
  compact(revision: number): void {
    this.#oldestRevision = revision;
    this.#oldestEventRevision = Math.max(this.#oldestEventRevision, revision);
  }

  /** Gives back the memory of what is compacted, in at most about `steps` steps. */
  sweep(steps: number): void {
    for (let left = steps; left > 0; left--) {
      const chunk = this.#log.first;
      if (chunk === undefined || chunk.lastRevision >= this.#oldestEventRevision) return;
      if (chunk.deletes > 0 && this.#swept < chunk.length) {
        this.#dropTombstone(chunk, this.#swept++);
      } else {
        this.#log.dropFirst();
        this.#swept = 0;
      }
    }
  }

  /** What can be read; `heldBytes` is at most about a chunk more when the sweep is done. */
  get size(): HistorySize {
    return this.#log.sizeFrom(this.#oldestEventRevision);
  }

  /** Whether there are any, compacted ones among them. */
  get hasEvents(): boolean {
    return this.#log.first !== undefined;
  }

  /** What takes memory: with what is compacted and not given back yet. */
  get heldBytes(): number {
    return this.#log.bytes;
  }

  /**
   * The revision to compact at so that no more is kept than `kept`, but for the newest revision,
   * which is always kept whole; `undefined` when that is so already.
   */
  boundaryFor(kept: HistorySize): number | undefined {
    const newest = this.#log.lastRevision;
    const cut = this.#log.excessAt(kept.events, kept.bytes);
    if (newest === undefined || cut === undefined) return undefined;
    const boundary = Math.min(cut + 1, newest);
    return boundary > this.#oldestRevision ? boundary : undefined;
  }

  /** The event of a key at a revision that `oldestEventRevision` does not exceed. */
  find(revision: number, key: string): KvEvent | undefined {
    return this.#log.find(revision, key);
  }

  visit(from: number, to: number, visit: EventVisitor, skipped = 0): void {
    this.#log.visit(from, to, visit, skipped);
  }

  /** The events of the newest revision, until the next is made; there must be one. */
  latest(): RevisionEvents {
    return this.#log.latest();
  }

  /** The revision that deleted a key, which is not there. */
  tombstone(key: string): number | undefined {
    return this.#tombstones.get(key);
  }

  /**
   * Keys that are not there, with the revisions that deleted them: in byte order, or from the last one
   * back. Each is looked for when it is asked for; nothing may be added meanwhile.
   */
  *tombstones({ from, to }: KeyRange, descending: boolean): Generator<Tombstone> {
    const tombstones = this.#tombstones;
    const all = descending
      ? tombstones.entriesReversed(to, undefined, true)
      : tombstones.entries(from);
    for (const tombstone of all) {
      const [key] = tombstone;
      if (descending ? key < from : key >= to) return;
      yield tombstone;
    }
  }

  /** How many more keys of `range` there were at `revision` than there are now. */
  keysLostSince(revision: number, range: KeyRange): number {
    return this.#log.keysLostSince(revision, range);
  }

  /**
   * Visits keys that were put in the revisions [`from`, `to`], the newest first, unless that takes more
   * than `eventsMax` events or some of them are compacted; whether it did not.
   */
  visitPutsBack(from: number, to: number, eventsMax: number, visit: PutVisitor): boolean {
    const oldest = Math.max(from, this.#oldestEventRevision);
    let isEnded = false;
    const isDone = this.#log.visitPutsBack(oldest, to, eventsMax, (key, revision) => {
      isEnded = !visit(key, revision);
      return !isEnded;
    });
    return isEnded || (isDone && oldest === from);
  }

  /** The events as they are now, for ever: compaction takes nothing from them (rule R16). */
  view(): HistoryEvents {
    const chunks = this.#log.chunks();
    return {
      oldestRevision: this.#oldestRevision,
      oldestEventRevision: this.#oldestEventRevision,
      visit: (from, to, visit, skipped) => visitEvents(chunks, from, to, visit, skipped),
    };
  }

  /** A key is made again; the revision that deleted it, if that is known. */
  #unbury(key: string): number {
    if (this.#tombstones.size === 0) return 0;
    const revision = this.#tombstones.get(key);
    if (revision === undefined) return 0;
    this.#tombstones.delete(key);
    return revision;
  }

  /** Only if the key was not made and deleted again since. */
  #dropTombstone(chunk: EventChunk, at: number): void {
    if (!chunk.isDelete(at)) return;
    const key = chunk.key(at);
    if (this.#tombstones.get(key) === chunk.revision(at)) this.#tombstones.delete(key);
  }
}
