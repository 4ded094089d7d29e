import { invariant } from "../../../base/invariant.ts";
import { countWork } from "../../../base/work.ts";
import { numberKey } from "../pages/bytes.ts";
import type { Forest } from "../pages/forest.ts";
import type { SearchKey } from "../pages/search-key.ts";
import type { Tree } from "../pages/tree.ts";
import { RECIPES_ROOT } from "../prefix-range.ts";
import type { RecordParts } from "../records/record-parts.ts";
import { appendEvent, EventCell, type EventTrees, type NewEvent } from "./event-cell.ts";
import { type EventVisitor, eventBytes, type KvEvent } from "./kv-event.ts";
import { type RevisionEvents, StoredRevision } from "./revision-events.ts";
import { RevisionIndex } from "./revision-index.ts";

/** A place between two events: the number and the `eventBytes` of all events ever added before it. */
export interface LogPosition {
  readonly ordinal: number;
  readonly bytes: number;
}

/** Events in revision order, in a tree that grows at its end and shrinks at its start. */
export class EventLog implements EventTrees {
  readonly events: Tree;
  readonly records: Tree;
  /** The number of events that have been dropped, which is the ordinal of the oldest one held. */
  dropped = 0;

  /** The latest event. Its `bytesBefore` includes its own bytes once it has been added. */
  readonly #last: NewEvent = {
    revision: 0,
    index: 0,
    bytesBefore: 0,
    isSorted: false,
    isLink: false,
  };
  #lastKey = "";
  /** The first keys of the latest revision, which watches would otherwise decode again. */
  #latestKeys: string[] = [];
  /** The number of the latest changes in a row that could have had a link. */
  #run = 0;
  /** No later revision has a link. */
  #linkedRevision = 0;
  /** The ordinal after the link that was redirected last. It only speeds up the next search. */
  #nextLink = 0;
  /** Key indexes of revisions with many events, used by `find`. */
  readonly #indexes = new Map<number, RevisionIndex>();

  constructor({ events, records }: Forest["trees"]) {
    this.events = events;
    this.records = records;
  }

  /** The numbers that a checkpoint stores beside the tree. */
  get counters(): readonly number[] {
    const { revision, index, bytesBefore } = this.#last;
    return [this.dropped, revision, index, bytesBefore];
  }

  /** Reads what `counters` returned. */
  restore(next: () => number): void {
    this.dropped = next();
    Object.assign(this.#last, { revision: next(), index: next(), bytesBefore: next() });
    this.#linkedRevision = this.#last.revision;
  }

  get end(): LogPosition {
    return { ordinal: this.dropped + this.events.size, bytes: this.#last.bytesBefore };
  }

  get lastRevision(): number | undefined {
    return this.events.size === 0 ? undefined : this.#last.revision;
  }

  /** Adds an event that holds its records. */
  add(
    revision: number,
    key: SearchKey,
    record: RecordParts | undefined,
    previous: RecordParts | undefined,
  ): void {
    this.#begin(revision, false, false);
    this.#append(key, record, previous);
  }

  /** Adds the event of a change that is about to be made at the cursor of `records`. */
  addChange(
    revision: number,
    key: string,
    record: RecordParts | undefined,
    previous: RecordParts | undefined,
  ): void {
    const last = this.#last;
    const isSorted = revision !== last.revision || (last.isSorted && key > this.#lastKey);
    this.#run = record !== undefined && mayBeLinked(record) ? this.#run + 1 : 0;
    // A key in a random place costs a page anyway, and its link would cost a read.
    const isLink =
      isSorted &&
      this.#run >= linkedRunMin &&
      this.records.followsLastInsert &&
      !key.startsWith(RECIPES_ROOT);
    if (isLink) this.#linkedRevision = revision;
    this.#lastKey = key;
    this.#begin(revision, isSorted, isLink);
    if (last.index === this.#latestKeys.length && last.index < latestKeysMax)
      this.#latestKeys.push(key);
    this.#append(this.records.key, record, previous);
  }

  /** Points the link of `key` at `revision`, if there is one, to the event that is added next. */
  redirectLink(revision: number, key: string): void {
    if (revision > this.#linkedRevision) return;
    const { events } = this;
    const { cursor } = events;
    // Only the sorted start of a revision has links.
    let low = events.rank(numberKey(revision));
    let high = events.rank(numberKey(revision + 1));
    // A range delete visits the links in order, so the first guess is usually right.
    for (let middle = this.#nextLink - this.dropped; low < high;) {
      if (middle < low || middle >= high) middle = Math.floor((low + high) / 2);
      cursor.seekRank(events.root, middle);
      const found = cell.open(cursor).isSorted ? cell.key : undefined;
      if (found === key) {
        if (!cell.isLink) return;
        this.#nextLink = this.dropped + middle + 1;
        events.own();
        cell.open(cursor).setDistance(events.size - middle);
        return;
      }
      if (found !== undefined && found < key) low = middle + 1;
      else high = middle;
    }
  }

  #begin(revision: number, isSorted: boolean, isLink: boolean): void {
    const last = this.#last;
    invariant(revision >= last.revision, "events are added out of order");
    last.index = revision === last.revision ? last.index + 1 : 0;
    if (last.index === 0) this.#latestKeys = [];
    last.revision = revision;
    last.isSorted = isSorted;
    last.isLink = isLink;
  }

  #append(
    key: SearchKey,
    record: RecordParts | undefined,
    previous: RecordParts | undefined,
  ): void {
    const last = this.#last;
    appendEvent(this.events, last, key, record, previous);
    last.bytesBefore += eventBytes(key.length, previous === undefined ? 0 : previous.valueBytes);
  }

  /** Returns the trees as they are now. */
  frozen(): EventTrees {
    return { events: this.events.frozen(), records: this.records.frozen() };
  }

  /** Drops a page of the oldest events, but none from `ordinal` on. Returns how many. */
  dropBefore(ordinal: number): number {
    const count = this.events.removeFirst(ordinal - this.dropped);
    this.dropped += count;
    this.#indexes.clear();
    return count;
  }

  /** Returns the position of the first event at or after `revision`. */
  positionOf(revision: number): LogPosition {
    const rank = this.events.rank(numberKey(revision));
    if (rank === this.events.size) return this.end;
    return { ordinal: this.dropped + rank, bytes: this.at(this.dropped + rank).bytesBefore };
  }

  /** Opens a held event. */
  at(ordinal: number): EventCell {
    return cell.open(this.events.cursorAtRank(ordinal - this.dropped));
  }

  /** The events of the latest revision, which must exist. */
  latest(): RevisionEvents {
    const { revision, index } = this.#last;
    return new StoredRevision(
      this,
      revision,
      this.dropped + this.events.size - index - 1,
      index + 1,
      this.#latestKeys,
    );
  }

  /**
   * Returns the revision of the newest event that does not fit if at most `eventsMax` events and
   * `bytesMax` bytes are kept, or `undefined` if everything fits.
   */
  excessAt(eventsMax: number, bytesMax: number): number | undefined {
    const end = this.end;
    // Search for the oldest event that fits.
    let low = Math.max(this.dropped, end.ordinal - eventsMax);
    let high = end.ordinal;
    const fits = (ordinal: number) => end.bytes - this.at(ordinal).bytesBefore <= bytesMax;
    if (low < high && fits(low)) high = low;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (fits(middle)) high = middle;
      else low = middle + 1;
    }
    return low === this.dropped ? undefined : this.at(low - 1).revision;
  }

  /** Finds the event for `key` at `revision`. The first search in a large revision builds an index. */
  find(revision: number, key: string): KvEvent | undefined {
    const index = this.#indexes.get(revision);
    // The latest revision grows while its command runs.
    const isStale = revision === this.#last.revision && index?.length !== this.#last.index + 1;
    if (index !== undefined && !isStale) return index.find(key);
    const cursor = this.events.cursorAt(numberKey(revision));
    let searched = 0;
    for (let has = cursor.settle(); has; has = cursor.next()) {
      if (cell.open(cursor).revision !== revision) break;
      if (cell.key === key) return cell.event(this);
      if (++searched === searchedMax) return this.#indexOf(revision).find(key);
    }
    return undefined;
  }

  /**
   * Visits the keys put in revisions [`from`, `to`], newest first. Returns false if it gave up
   * after `eventsMax` events.
   */
  visitPutsBack(from: number, to: number, eventsMax: number, visit: PutVisitor): boolean {
    const cursor = this.events.cursorAt(numberKey(to + 1));
    let left = eventsMax;
    while (cursor.previous()) {
      const { revision, isDelete } = cell.open(cursor);
      if (revision < from || left-- <= 0) break;
      if (!isDelete && !visit(cell.key, revision)) break;
    }
    countWork("reading keys", eventsMax - Math.max(0, left));
    return left >= 0;
  }

  eventsOf(revision: number): RevisionEvents {
    const first = this.positionOf(revision).ordinal;
    const length = this.positionOf(revision + 1).ordinal - first;
    return new StoredRevision(this, revision, first, length);
  }

  #indexOf(revision: number): RevisionIndex {
    const index = new RevisionIndex(this.eventsOf(revision));
    const [oldest] = this.#indexes.keys();
    if (this.#indexes.size === indexesMax && oldest !== undefined) this.#indexes.delete(oldest);
    this.#indexes.set(revision, index);
    return index;
  }
}

/** Whether the event that wrote a record may have a link to it. Large values are shared anyway. */
export function mayBeLinked({ version, from, to }: RecordParts): boolean {
  return version === 1 && to - from >= linkedBytesMin;
}

/**
 * A shorter value saves too little to pay for the search when it is replaced. This is part of the
 * format: raising it would leave stored links without a target.
 */
const linkedBytesMin = 32;

/** Only a bulk load gets links. Jobs and locks get none, because they are replaced soon and would pay for the search. */
const linkedRunMin = 8;

/** Enough for the jobs of a usual exchange. */
const latestKeysMax = 1_024;

/** Called with the key and revision of each put. Return `false` to stop. */
export type PutVisitor = (key: string, revision: number) => boolean;

/** Revisions with up to this many events are searched linearly; larger ones get an index. */
const searchedMax = 16;

/** Maximum number of cached indexes. An index takes four bytes per event. */
const indexesMax = 256;

const cell = new EventCell();

/** Visits the events of revisions [`from`, `to`), skipping the first `skipped` without reading them. */
export function visitEvents(
  trees: EventTrees,
  from: number,
  to: number,
  visit: EventVisitor,
  skipped = 0,
): void {
  const { events } = trees;
  const rank = events.rank(numberKey(from)) + skipped;
  if (rank >= events.size) return;
  const cursor = events.cursorAtRank(rank);
  do {
    if (cell.open(cursor).revision >= to || !visit(cell.event(trees))) return;
  } while (cursor.next());
}
