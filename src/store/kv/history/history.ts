import type { Forest } from "../pages/forest.ts";
import type { SearchKey } from "../pages/search-key.ts";
import type { KeyRange } from "../prefix-range.ts";
import type { RecordParts } from "../records/record-parts.ts";
import {
  EventLog,
  type LogPosition,
  mayBeLinked,
  type PutVisitor,
  visitEvents,
} from "./event-log.ts";
import type { EventVisitor, KvEvent } from "./kv-event.ts";
import { type PresenceChange, PresenceChanges } from "./presence-changes.ts";
import type { RevisionEvents } from "./revision-events.ts";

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

/** The size of the history, by `eventBytes`. */
export interface HistorySize {
  readonly events: number;
  readonly bytes: number;
}

/**
 * The changes made by each revision, back to a compaction boundary that only logged commands can
 * move (rule: history-retention).
 *
 * Compaction only moves the boundary; `sweep` drops the events in bounded steps. Sweep progress is
 * not part of the replicated state.
 */
export class History implements HistoryEvents {
  /** Cached key counts for paged reads of past revisions. Not part of the replicated state. */
  readonly counts = new PageCounts();

  readonly #log: EventLog;
  readonly #presence: PresenceChanges;
  #oldestRevision: number;
  #oldestEventRevision: number;
  /** Where the events that are not compacted begin. */
  #start: LogPosition = { ordinal: 0, bytes: 0 };
  /** The start at which `sweep` met damage. It tries again after the next compaction. */
  #stuckAt = -1;

  constructor(
    forest: Forest,
    bounds: HistoryBounds = { oldestRevision: 0, oldestEventRevision: 1 },
  ) {
    this.#log = new EventLog(forest.trees);
    this.#presence = new PresenceChanges(this.#log);
    this.#oldestRevision = bounds.oldestRevision;
    this.#oldestEventRevision = bounds.oldestEventRevision;
  }

  /** Returns the history of a checkpoint. `next` reads what `counters` returned. */
  static restored(forest: Forest, next: () => number): History {
    const history = new History(forest, { oldestRevision: next(), oldestEventRevision: next() });
    history.#start = { ordinal: next(), bytes: next() };
    history.#log.restore(next);
    return history;
  }

  /** The numbers that a checkpoint stores beside the tree of events. */
  get counters(): readonly number[] {
    const { ordinal, bytes } = this.#start;
    return [this.#oldestRevision, this.#oldestEventRevision, ordinal, bytes, ...this.#log.counters];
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

  /** Records a change that is about to be made at the cursor of the tree of records. */
  recordChange(
    revision: number,
    key: string,
    record: RecordParts | undefined,
    previous: RecordParts | undefined,
  ): void {
    const isRecent = previous !== undefined && previous.modRevision >= this.#oldestEventRevision;
    if (isRecent && mayBeLinked(previous)) this.#log.redirectLink(previous.modRevision, key);
    this.#log.addChange(revision, key, record, previous);
  }

  /** Adds an event of a snapshot to the newest revision. See `appendEvent`. */
  append(
    revision: number,
    key: SearchKey,
    record: RecordParts | undefined,
    previous: RecordParts | undefined,
  ): void {
    this.#log.add(revision, key, record, previous);
  }

  /** Reads the record that the event with this ordinal wrote, unless it is a delete. */
  recordAt(ordinal: number, into: RecordParts): RecordParts | undefined {
    return this.#log.at(ordinal).record(into)?.detach();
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
    this.#start = this.#log.positionOf(this.#oldestEventRevision);
  }

  /** Reads the pages that `compact` would need. @throws PageFailure @internal */
  prepareCompaction(revision: number): void {
    this.#log.positionOf(Math.max(this.#oldestEventRevision, revision));
  }

  /** Drops about `steps` compacted events. Returns whether more are left. */
  sweep(steps: number): boolean {
    const log = this.#log;
    const { ordinal } = this.#start;
    if (log.dropped === ordinal || ordinal === this.#stuckAt) return false;
    for (let left = steps; left > 0 && log.dropped < ordinal && ordinal !== this.#stuckAt;) {
      const count = log.dropBefore(ordinal);
      if (count === 0) this.#stuckAt = ordinal;
      left -= count;
    }
    this.#presence.trim();
    return log.dropped < ordinal;
  }

  /** Size of the readable history. */
  get size(): HistorySize {
    const { ordinal, bytes } = this.#log.end;
    return { events: ordinal - this.#start.ordinal, bytes: bytes - this.#start.bytes };
  }

  /** Whether any events are held, including compacted ones. */
  get hasEvents(): boolean {
    return this.#log.events.size > 0;
  }

  /** The size of all events, including compacted ones that have not been swept. */
  get heldBytes(): number {
    const log = this.#log;
    return this.hasEvents ? log.end.bytes - log.at(log.dropped).bytesBefore : 0;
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
    visitEvents(this.#log, from, to, visit, skipped);
  }

  /** Returns the events of the latest revision, which must exist. */
  latest(): RevisionEvents {
    return this.#log.latest();
  }

  /** Returns the events of a revision that is not compacted. @internal */
  eventsOf(revision: number): RevisionEvents {
    return this.#log.eventsOf(revision);
  }

  /** Returns the first revision after `revision` that deleted a key. */
  firstDelete(key: string, revision: number): number | undefined {
    for (const change of this.#presence.of(key, revision))
      if (change.isDelete) return change.revision;
    return undefined;
  }

  /**
   * Lazily yields, in key order, the first delete after `revision` of each key in `range`. Includes
   * keys that exist again.
   */
  firstDeletes(revision: number, range: KeyRange, descending: boolean): Iterable<PresenceChange> {
    return this.#presence.deletes(revision, range, descending);
  }

  /** Returns how many more keys `range` had at `revision` than it has now. */
  keysLostSince(revision: number, range: KeyRange): number {
    return this.#presence.keysLost(revision, range);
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
    const trees = this.#log.frozen();
    return {
      oldestRevision: this.#oldestRevision,
      oldestEventRevision: this.#oldestEventRevision,
      visit: (from, to, visit, skipped) => visitEvents(trees, from, to, visit, skipped),
    };
  }
}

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
