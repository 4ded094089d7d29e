import { countWork } from "@d-engine/core";
import type { KeyRange } from "../prefix-range.js";
import type { KvRecord } from "../records/record.js";
import type { ValueLocation } from "../records/value-slabs.js";
import { keysInOrder } from "./deleted-keys.js";
import { EventChunk } from "./event-chunk.js";
import type { EventVisitor, KvEvent } from "./kv-event.js";
import { type RevisionEvents, StoredRevision } from "./revision-events.js";
import { RevisionIndex } from "./revision-index.js";

/**
 * Events in revision order, stored in chunks. An append takes only a few array writes, old events
 * are dropped a chunk at a time, and a snapshot view copies only the chunk list. Only the last
 * chunk changes, and only by appending; views that share it never ask for later revisions.
 */
export class EventLog {
  readonly #chunks: EventChunk[] = [];
  #last: EventChunk | undefined;
  #events = 0;
  /** The number of events ever added. */
  #added = 0;
  #bytes = 0;
  /** Caches the size that `sizeFrom` last excluded, since calls often repeat a revision. */
  #excluded: (EventsSize & { readonly revision: number }) | undefined;
  /** Key indexes of revisions with many events, used by `find`. */
  readonly #indexes = new Map<number, RevisionIndex>();

  add(
    revision: number,
    key: string,
    record: KvRecord | undefined,
    previous: KvRecord | undefined,
    deletedRevision: number,
  ): void {
    let last = this.#last;
    if (last === undefined || last.isFull) {
      last?.claimPrevious();
      // Sort while the keys are in the CPU cache, and so that no read has to sort many chunks.
      last?.deletedKeys();
      last = new EventChunk(this.#added);
      this.#last = last;
      this.#chunks.push(last);
    }
    const before = last.bytes;
    last.add(revision, key, record, previous, deletedRevision);
    this.#added += 1;
    this.#events += 1;
    this.#bytes += last.bytes - before;
  }

  get first(): EventChunk | undefined {
    return this.#chunks[0];
  }

  /** The number of events that have been dropped, which is the ordinal of the oldest one held. */
  get dropped(): number {
    return this.#added - this.#events;
  }

  /** Brings the owners of all previous values up to date. Call it before values move. */
  claimPrevious(): void {
    this.#last?.claimPrevious();
  }

  /** Points the previous value of the event with this ordinal to a copy with the same bytes. */
  movePrevious(ordinal: number, copy: ValueLocation): void {
    const chunks = this.#chunks;
    let low = 0;
    let high = chunks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (chunks[middle]!.firstOrdinal <= ordinal) low = middle;
      else high = middle - 1;
    }
    chunks[low]!.movePrevious(ordinal - chunks[low]!.firstOrdinal, copy);
  }

  /** Drops the oldest chunk. Existing views keep it. */
  dropFirst(): void {
    const first = this.#chunks.shift();
    this.#events -= first?.length ?? 0;
    this.#bytes -= first?.bytes ?? 0;
    this.#excluded = undefined;
    // Clear the cached indexes, which would otherwise keep the dropped chunk alive.
    this.#indexes.clear();
    if (this.#chunks.length === 0) this.#last = undefined;
  }

  /** The events of the latest revision, which must exist. Valid until the log next changes. */
  latest(): RevisionEvents {
    const chunks = this.#chunks;
    let at = chunks.length - 1;
    const last = chunks[at]!;
    const revision = last.lastRevision;
    const isAlone = last.length > 1 && last.revision(last.length - 2) !== revision;
    if (isAlone) return new StoredRevision(chunks, at, last.length - 1);
    while (at > 0 && chunks[at - 1]!.lastRevision === revision) at--;
    return new StoredRevision(chunks, at, chunks[at]!.lowerBound(revision));
  }

  /** Total size of all events. */
  get bytes(): number {
    return this.#bytes;
  }

  get lastRevision(): number | undefined {
    return this.#last?.lastRevision;
  }

  /**
   * Walks back from the newest event and returns the revision at which the count or size limit is
   * first exceeded, or `undefined` if everything fits. Scans the events of only one chunk.
   */
  excessAt(eventsMax: number, bytesMax: number): number | undefined {
    let events = eventsMax;
    let bytes = bytesMax;
    for (let at = this.#chunks.length - 1; at >= 0; at--) {
      const chunk = this.#chunks[at]!;
      if (chunk.length <= events && chunk.bytes <= bytes) {
        events -= chunk.length;
        bytes -= chunk.bytes;
        continue;
      }
      for (let i = chunk.length - 1; i >= 0; i--) {
        events--;
        bytes -= chunk.eventBytes(i);
        if (events < 0 || bytes < 0) return chunk.revision(i);
      }
    }
    return undefined;
  }

  /**
   * Finds the event for `key` at `revision`. The first search in a large revision builds an index.
   */
  find(revision: number, key: string): KvEvent | undefined {
    const index = this.#indexes.get(revision);
    if (index !== undefined) return index.find(key);
    const chunks = this.#chunks;
    const at = chunkOf(chunks, revision);
    const chunk = chunks[at];
    const from = chunk?.lowerBound(revision);
    if (chunk === undefined || from === undefined) return undefined;
    const near = Math.min(chunk.length, from + searchedMax);
    for (let i = from; i < near; i++) {
      if (chunk.revision(i) !== revision) return undefined;
      if (chunk.key(i) === key) return chunk.event(i);
    }
    if (near === 0 || chunk.revision(near - 1) !== revision) return undefined;
    return this.#indexOf(new StoredRevision(chunks, at, from)).find(key);
  }

  /** See `History.deletedSince`. */
  deletedSince(revision: number, range: KeyRange, descending: boolean): Iterable<string> {
    const chunks = this.#chunks.slice(chunkOf(this.#chunks, revision + 1));
    countWork("reading keys", chunks.length);
    const lists = chunks.map((chunk) => chunk.deletedKeys());
    return keysInOrder(lists, range, descending);
  }

  /** How many more keys `range` had at `revision` than now. Scans all later creates and deletes. */
  keysLostSince(revision: number, range: KeyRange): number {
    const chunks = this.#chunks;
    let lost = 0;
    for (let at = chunkOf(chunks, revision + 1); at < chunks.length; at++) {
      const chunk = chunks[at]!;
      lost += chunk.keysLost(range, chunk.lowerBound(revision + 1));
    }
    return lost;
  }

  /**
   * Visits the keys put in revisions [`from`, `to`], newest first. Returns false if it gave up
   * after `eventsMax` events.
   */
  visitPutsBack(from: number, to: number, eventsMax: number, visit: PutVisitor): boolean {
    const chunks = this.#chunks;
    let left = eventsMax;
    let at = Math.min(chunkOf(chunks, to + 1), chunks.length - 1);
    let goesOn = true;
    for (; goesOn && at >= 0; at--) {
      const chunk = chunks[at]!;
      for (let i = chunk.lowerBound(to + 1) - 1; goesOn && i >= 0; i--) {
        if (chunk.revision(i) < from || left-- <= 0) goesOn = false;
        else if (!chunk.isDelete(i)) goesOn = visit(chunk.key(i), chunk.revision(i));
      }
    }
    countWork("reading keys", eventsMax - Math.max(0, left));
    return left >= 0;
  }

  /** Visits the events of revisions [`from`, `to`), skipping the first `skipped`. */
  visit(from: number, to: number, visit: EventVisitor, skipped = 0): void {
    visitEvents(this.#chunks, from, to, visit, skipped);
  }

  /** Returns the count and size of the events from `revision` on. */
  sizeFrom(revision: number): EventsSize {
    if (revision > (this.lastRevision ?? 0)) return { events: 0, bytes: 0 };
    if (this.#excluded?.revision !== revision) {
      this.#excluded = { revision, ...sizeBefore(this.#chunks, revision) };
    }
    const { events, bytes } = this.#excluded;
    return { events: this.#events - events, bytes: this.#bytes - bytes };
  }

  /** Returns a copy of the chunk list, unaffected by later drops. The last chunk may still grow. */
  chunks(): readonly EventChunk[] {
    return [...this.#chunks];
  }

  #indexOf(events: RevisionEvents): RevisionIndex {
    const index = new RevisionIndex(events);
    const [oldest] = this.#indexes.keys();
    if (this.#indexes.size === indexesMax && oldest !== undefined) this.#indexes.delete(oldest);
    this.#indexes.set(events.revision, index);
    return index;
  }
}

interface EventsSize {
  readonly events: number;
  readonly bytes: number;
}

function sizeBefore(chunks: readonly EventChunk[], revision: number): EventsSize {
  let events = 0;
  let bytes = 0;
  for (const chunk of chunks) {
    const count = chunk.lowerBound(revision);
    events += count;
    if (count === chunk.length) {
      bytes += chunk.bytes;
      continue;
    }
    for (let i = 0; i < count; i++) bytes += chunk.eventBytes(i);
    break;
  }
  return { events, bytes };
}

/** Called with the key and revision of each put. Return `false` to stop. */
export type PutVisitor = (key: string, revision: number) => boolean;

/** Revisions with up to this many events are searched linearly; larger ones get an index. */
const searchedMax = 16;

/** Maximum number of cached indexes. An index takes four bytes per event. */
const indexesMax = 256;

/**
 * Visits the events of revisions [`from`, `to`), skipping the first `skipped` without reading them.
 */
export function visitEvents(
  chunks: readonly EventChunk[],
  from: number,
  to: number,
  visit: EventVisitor,
  skipped = 0,
): void {
  let toSkip = skipped;
  for (let at = chunkOf(chunks, from); at < chunks.length; at++) {
    const chunk = chunks[at]!;
    const first = chunk.lowerBound(from) + toSkip;
    toSkip = Math.max(0, first - chunk.length);
    for (let i = first; i < chunk.length; i++) {
      if (chunk.revision(i) >= to || !visit(chunk.event(i))) return;
    }
  }
}

/** Returns the index of the first chunk that may hold an event at or after `revision`. */
function chunkOf(chunks: readonly EventChunk[], revision: number): number {
  let low = 0;
  let high = chunks.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (chunks[middle]!.lastRevision < revision) low = middle + 1;
    else high = middle;
  }
  return low;
}
