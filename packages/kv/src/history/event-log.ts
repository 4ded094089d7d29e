import { countWork, invariant } from "@d-engine/core";
import { numberKey } from "../pages/bytes.js";
import type { SearchKey } from "../pages/search-key.js";
import type { Tree } from "../pages/tree.js";
import type { TreeReader } from "../pages/tree-reader.js";
import type { RecordParts } from "../records/record-parts.js";
import { appendEvent, EventCell, type NewEvent } from "./event-cell.js";
import { type EventVisitor, eventBytes, type KvEvent } from "./kv-event.js";
import { type RevisionEvents, StoredRevision } from "./revision-events.js";
import { RevisionIndex } from "./revision-index.js";

/** A place between two events: the number and the `eventBytes` of all events ever added before it. */
export interface LogPosition {
  readonly ordinal: number;
  readonly bytes: number;
}

/** Events in revision order, in a tree that grows at its end and shrinks at its start. */
export class EventLog {
  readonly tree: Tree;
  /** The number of events that have been dropped, which is the ordinal of the oldest one held. */
  dropped = 0;

  /** The latest event. Its `bytesBefore` includes its own bytes once it has been added. */
  readonly #last: NewEvent = { revision: 0, index: 0, bytesBefore: 0 };
  /** Key indexes of revisions with many events, used by `find`. */
  readonly #indexes = new Map<number, RevisionIndex>();

  constructor(tree: Tree) {
    this.tree = tree;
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
  }

  get end(): LogPosition {
    return { ordinal: this.dropped + this.tree.size, bytes: this.#last.bytesBefore };
  }

  get lastRevision(): number | undefined {
    return this.tree.size === 0 ? undefined : this.#last.revision;
  }

  add(
    revision: number,
    key: SearchKey,
    record: RecordParts | undefined,
    previous: RecordParts | undefined,
  ): void {
    const last = this.#last;
    invariant(revision >= last.revision, "events are added out of order");
    last.index = revision === last.revision ? last.index + 1 : 0;
    last.revision = revision;
    appendEvent(this.tree, last, key, record, previous);
    last.bytesBefore += eventBytes(key.length, previous === undefined ? 0 : previous.valueBytes);
  }

  /** Drops a page of the oldest events, but none from `ordinal` on. Returns how many. */
  dropBefore(ordinal: number): number {
    const count = this.tree.removeFirst(ordinal - this.dropped);
    this.dropped += count;
    this.#indexes.clear();
    return count;
  }

  /** Returns the position of the first event at or after `revision`. */
  positionOf(revision: number): LogPosition {
    const rank = this.tree.rank(numberKey(revision));
    if (rank === this.tree.size) return this.end;
    return { ordinal: this.dropped + rank, bytes: this.at(this.dropped + rank).bytesBefore };
  }

  /** Opens a held event. */
  at(ordinal: number): EventCell {
    return cell.open(this.tree.cursorAtRank(ordinal - this.dropped));
  }

  /** The events of the latest revision, which must exist. */
  latest(): RevisionEvents {
    const { revision, index } = this.#last;
    return new StoredRevision(this, revision, this.dropped + this.tree.size - index - 1, index + 1);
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
    const cursor = this.tree.cursorAt(numberKey(revision));
    let searched = 0;
    for (let has = cursor.settle(); has; has = cursor.next()) {
      if (cell.open(cursor).revision !== revision) break;
      if (cell.key === key) return cell.event(this.tree.pager);
      if (++searched === searchedMax) return this.#indexOf(revision).find(key);
    }
    return undefined;
  }

  /**
   * Visits the keys put in revisions [`from`, `to`], newest first. Returns false if it gave up
   * after `eventsMax` events.
   */
  visitPutsBack(from: number, to: number, eventsMax: number, visit: PutVisitor): boolean {
    const cursor = this.tree.cursorAt(numberKey(to + 1));
    let left = eventsMax;
    while (cursor.previous()) {
      const { revision, isDelete } = cell.open(cursor);
      if (revision < from || left-- <= 0) break;
      if (!isDelete && !visit(cell.key, revision)) break;
    }
    countWork("reading keys", eventsMax - Math.max(0, left));
    return left >= 0;
  }

  #indexOf(revision: number): RevisionIndex {
    const first = this.positionOf(revision).ordinal;
    const length = this.positionOf(revision + 1).ordinal - first;
    const index = new RevisionIndex(new StoredRevision(this, revision, first, length));
    const [oldest] = this.#indexes.keys();
    if (this.#indexes.size === indexesMax && oldest !== undefined) this.#indexes.delete(oldest);
    this.#indexes.set(revision, index);
    return index;
  }
}

/** Called with the key and revision of each put. Return `false` to stop. */
export type PutVisitor = (key: string, revision: number) => boolean;

/** Revisions with up to this many events are searched linearly; larger ones get an index. */
const searchedMax = 16;

/** Maximum number of cached indexes. An index takes four bytes per event. */
const indexesMax = 256;

const cell = new EventCell();

/** Visits the events of revisions [`from`, `to`), skipping the first `skipped` without reading them. */
export function visitEvents(
  tree: TreeReader,
  from: number,
  to: number,
  visit: EventVisitor,
  skipped = 0,
): void {
  const rank = tree.rank(numberKey(from)) + skipped;
  if (rank >= tree.size) return;
  const cursor = tree.cursorAtRank(rank);
  do {
    if (cell.open(cursor).revision >= to || !visit(cell.event(tree.pager))) return;
  } while (cursor.next());
}
