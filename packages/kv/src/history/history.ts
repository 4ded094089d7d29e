import type { KeyRange } from "../prefix-range.js";
import { KeyMap } from "../records/key-map.js";
import type { KvRecord } from "../records/record.js";
import type { Row } from "../records/record-rows.js";
import { eventOwner, type ValueLocation, ValueSlabs } from "../records/value-slabs.js";
import type { EventChunk } from "./event-chunk.js";
import { EventLog, type PutVisitor, visitEvents } from "./event-log.js";
import type { EventVisitor, KvEvent } from "./kv-event.js";
import type { RevisionEvents } from "./revision-events.js";

/** How far back the history goes. */
export interface HistoryBounds {
  /** The oldest revision that can be read; older ones are compacted. */
  readonly oldestRevision: number;
  /**
   * The oldest revision whose events are available. Equals `oldestRevision`, except after restoring
   * a snapshot without history: the state at that revision is readable, but its events are unknown.
   */
  readonly oldestEventRevision: number;
}

/** The events of a live history or of a frozen view. */
export interface HistoryEvents extends HistoryBounds {
  /** Visits the events of revisions [`from`, `to`), which must not be compacted. */
  visit(from: number, to: number, visit: EventVisitor, skipped?: number): void;
}

/** The history's memory use. */
export interface HistorySize {
  readonly events: number;
  readonly bytes: number;
}

/**
 * The changes made by each revision, back to a compaction boundary that only logged commands can
 * move (rule: history-retention).
 *
 * A deleted key keeps a tombstone as long as any revision in which it existed can be read.
 * Compaction only moves the boundary; `sweep` frees memory in bounded steps. Sweep progress is not
 * part of the replicated state.
 */
export class History implements HistoryEvents {
  /** The memory of all values. The history releases them, since it refers to each value last. */
  readonly values = new ValueSlabs();
  readonly #log = new EventLog();
  /**
   * Maps each deleted key to the revision that deleted it. It is unordered, because every released
   * lock leaves a key here, and a tree of them took a seventh of a lock's time.
   */
  readonly #tombstones = new KeyMap();
  #oldestRevision: number;
  #oldestEventRevision: number;
  /** Cached key counts for paged reads of past revisions. Not part of the replicated state. */
  readonly counts = new PageCounts();
  /** Number of events already swept in the first chunk. */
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

  /** The oldest revision from which events are complete. The initial revision has none. */
  get wholeSince(): number {
    return this.#oldestRevision === 0 ? 1 : this.#oldestEventRevision;
  }

  /** Records a change to a key in the newest revision. */
  add(
    revision: number,
    key: string,
    record: KvRecord | undefined,
    previous: KvRecord | undefined,
  ): void {
    const deletedRevision = previous === undefined ? this.#takeTombstone(key) : 0;
    this.#log.add(revision, key, record, previous, deletedRevision);
    if (record === undefined) this.#tombstones.add(key, revision);
  }

  /** Marks revision 1 as having no events. Call this before adding any events. */
  begin(): void {
    this.#oldestEventRevision = 2;
  }

  /** Makes an empty history start after `revision`. */
  skipTo(revision: number): void {
    this.#oldestRevision = revision;
    this.#oldestEventRevision = revision + 1;
  }

  /** Makes `revision` the oldest readable one. It must not exceed the current revision. */
  compact(revision: number): void {
    this.#oldestRevision = revision;
    this.#oldestEventRevision = Math.max(this.#oldestEventRevision, revision);
  }

  /**
   * Frees the memory of compacted events, doing at most about `steps` units of work. Returns whether
   * it used them all.
   */
  sweep(steps: number): boolean {
    for (let left = steps; left > 0; left--) {
      const chunk = this.#log.first;
      if (chunk === undefined || chunk.lastRevision >= this.#oldestEventRevision) return false;
      if (chunk.deletes > 0 && this.#swept < chunk.length) {
        this.#dropTombstone(chunk, this.#swept++);
      } else {
        chunk.releasePrevious(this.values);
        this.#log.dropFirst();
        this.#swept = 0;
        left -= chunk.length / releasesPerStep;
      }
    }
    return true;
  }

  /** Empties a sparse slab if that is due, and returns how many values moved. */
  evacuateSlab(moveRow: (row: Row, copy: ValueLocation) => void): number {
    if (!this.values.isWasteful) return 0;
    const log = this.#log;
    log.claimPrevious();
    return this.values.evacuate({
      heldRevision: log.first?.revision(0) ?? Number.POSITIVE_INFINITY,
      heldOrdinal: log.dropped,
      move: (owner, copy) => {
        if (owner >= 0) moveRow(owner, copy);
        else log.movePrevious(eventOwner(owner), copy);
      },
    });
  }

  /** Size of the readable history. After a sweep, `heldBytes` is at most a chunk larger. */
  get size(): HistorySize {
    return this.#log.sizeFrom(this.#oldestEventRevision);
  }

  /** Whether any events are held, including compacted ones. */
  get hasEvents(): boolean {
    return this.#log.first !== undefined;
  }

  /** Bytes held in memory, including compacted events that have not been swept. */
  get heldBytes(): number {
    return this.#log.bytes;
  }

  /**
   * Returns the compaction revision that shrinks the history to at most `kept`, or `undefined` if
   * it already fits. The latest revision is always kept in full.
   */
  boundaryFor(kept: HistorySize): number | undefined {
    const newest = this.#log.lastRevision;
    const cut = this.#log.excessAt(kept.events, kept.bytes);
    if (newest === undefined || cut === undefined) return undefined;
    const boundary = Math.min(cut + 1, newest);
    return boundary > this.#oldestRevision ? boundary : undefined;
  }

  /** Finds a key's event at a revision, which must be at least `oldestEventRevision`. */
  find(revision: number, key: string): KvEvent | undefined {
    return this.#log.find(revision, key);
  }

  visit(from: number, to: number, visit: EventVisitor, skipped = 0): void {
    this.#log.visit(from, to, visit, skipped);
  }

  /** Returns the events of the latest revision, which must exist. Valid until the next revision. */
  latest(): RevisionEvents {
    return this.#log.latest();
  }

  /** Returns the revision that deleted a currently absent key. */
  tombstone(key: string): number | undefined {
    return this.#tombstones.get(key);
  }

  /**
   * Lazily yields, in key order, the keys of `range` that were deleted after `revision`. Includes
   * keys that exist again, and some that were deleted shortly before `revision`.
   */
  deletedSince(revision: number, range: KeyRange, descending: boolean): Iterable<string> {
    return this.#log.deletedSince(revision, range, descending);
  }

  /**
   * Lazily yields a range's deleted keys in order, each with the revision that deleted it.
   * @deprecated Use `deletedSince` and `tombstone`.
   */
  *tombstones(
    range: KeyRange,
    descending: boolean,
  ): Generator<readonly [key: string, revision: number]> {
    for (const key of this.deletedSince(0, range, descending)) {
      const revision = this.tombstone(key);
      if (revision !== undefined) yield [key, revision];
    }
  }

  /** Returns how many more keys `range` had at `revision` than it has now. */
  keysLostSince(revision: number, range: KeyRange): number {
    return this.#log.keysLostSince(revision, range);
  }

  /**
   * Visits the keys put in revisions [`from`, `to`], newest first. Returns false if that takes more
   * than `eventsMax` events or reaches compacted ones.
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

  /** Returns a frozen view of the events, unaffected by later compaction. */
  view(): HistoryEvents {
    const chunks = this.#log.chunks();
    return {
      oldestRevision: this.#oldestRevision,
      oldestEventRevision: this.#oldestEventRevision,
      visit: (from, to, visit, skipped) => visitEvents(chunks, from, to, visit, skipped),
    };
  }

  /** Removes a recreated key's tombstone. Returns the revision that deleted it, or 0 if unknown. */
  #takeTombstone(key: string): number {
    if (this.#tombstones.size === 0) return 0;
    const revision = this.#tombstones.get(key);
    if (revision === undefined) return 0;
    this.#tombstones.delete(key);
    return revision;
  }

  /** Drops a delete's tombstone, unless the key has been recreated and deleted again since. */
  #dropTombstone(chunk: EventChunk, at: number): void {
    if (!chunk.isDelete(at)) return;
    const key = chunk.key(at);
    if (this.#tombstones.get(key) === chunk.revision(at)) this.#tombstones.delete(key);
  }
}

/** Releasing this many values takes about as long as dropping a tombstone. */
const releasesPerStep = 32;

/**
 * Caches how many keys a range had at a past revision. A client that paginates through a past
 * revision next asks for the rest of its range, whose count can be derived from the previous page.
 * Past revisions never change, so entries never go stale.
 */
class PageCounts {
  readonly #counts = new Map<string, number>();

  add(revision: number, range: KeyRange, count: number): void {
    const [oldest] = this.#counts.keys();
    if (this.#counts.size === countsMax && oldest !== undefined) this.#counts.delete(oldest);
    this.#counts.set(nameOf(revision, range), count);
  }

  find(revision: number, range: KeyRange): number | undefined {
    return this.#counts.get(nameOf(revision, range));
  }
}

/** Maximum number of cached counts, one per paginating client. The oldest is evicted first. */
const countsMax = 256;

function nameOf(revision: number, { from, to }: KeyRange): string {
  return `${revision} ${from.length} ${from}${to}`;
}
