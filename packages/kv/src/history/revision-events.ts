import type { EventChunk } from "./event-chunk.js";
import type { KvEvent } from "./kv-event.js";

/**
 * All events of one revision, in order. Event objects are created on demand, so a reader that
 * filters by key pays only for those it uses. Stays valid while referenced, even after compaction.
 */
export interface RevisionEvents extends Iterable<KvEvent> {
  readonly revision: number;
  readonly length: number;
  /** Returns an event's key, one character per byte. `at` must be less than `length`. */
  key(at: number): string;
  event(at: number): KvEvent;
  /** Total size of the event's new and previous values. */
  valueBytes?(at: number): number;
}

/** The events of one revision, read in place from one or more consecutive chunks. */
export class StoredRevision implements RevisionEvents {
  readonly revision: number;
  readonly length: number;
  readonly #first: EventChunk;
  /** Index of the first event in the first chunk. */
  readonly #from: number;
  /** The events that spill over into later chunks. */
  readonly #rest: Rest | undefined;

  /** `from` is the index in `chunks[at]` of the revision's first event. */
  constructor(chunks: readonly EventChunk[], at: number, from: number) {
    const first = chunks[at]!;
    this.revision = first.revision(from);
    this.#first = first;
    this.#from = from;
    const isLast = first.lastRevision === this.revision;
    const length = (isLast ? first.length : first.lowerBound(this.revision + 1)) - from;
    this.#rest = isLast && at < chunks.length - 1 ? restOf(chunks, at, length) : undefined;
    this.length = this.#rest?.ends.at(-1) ?? length;
  }

  key(at: number): string {
    const rest = this.#rest;
    if (rest === undefined || at < rest.begin) return this.#first.key(this.#from + at);
    const chunk = chunkWith(rest, at);
    return rest.chunks[chunk]!.key(at - beginOf(rest, chunk));
  }

  event(at: number): KvEvent {
    const rest = this.#rest;
    if (rest === undefined || at < rest.begin) return this.#first.event(this.#from + at);
    const chunk = chunkWith(rest, at);
    return rest.chunks[chunk]!.event(at - beginOf(rest, chunk));
  }

  valueBytes(at: number): number {
    const rest = this.#rest;
    if (rest === undefined || at < rest.begin) return this.#first.valueBytes(this.#from + at);
    const chunk = chunkWith(rest, at);
    return rest.chunks[chunk]!.valueBytes(at - beginOf(rest, chunk));
  }

  *[Symbol.iterator](): Generator<KvEvent> {
    for (let at = 0; at < this.length; at++) yield this.event(at);
  }
}

/** A revision's events that do not fit in its first chunk. */
interface Rest {
  /** Number of the revision's events in the first chunk. */
  readonly begin: number;
  readonly chunks: readonly EventChunk[];
  /** Cumulative number of the revision's events at the end of each chunk. */
  readonly ends: readonly number[];
}

/** `chunks[at]` is the revision's first chunk and holds its first `begin` events. */
function restOf(chunks: readonly EventChunk[], at: number, begin: number): Rest | undefined {
  const { lastRevision } = chunks[at]!;
  const others: EventChunk[] = [];
  const ends: number[] = [];
  let length = begin;
  for (const chunk of chunks.slice(at + 1)) {
    const events = chunk.lowerBound(lastRevision + 1);
    if (events === 0) break;
    length += events;
    others.push(chunk);
    ends.push(length);
  }
  return others.length === 0 ? undefined : { begin, chunks: others, ends };
}

/** Returns the index of the chunk that holds event `at`. */
function chunkWith({ ends }: Rest, at: number): number {
  let low = 0;
  let high = ends.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ends[middle]! <= at) low = middle + 1;
    else high = middle;
  }
  return low;
}

function beginOf({ begin, ends }: Rest, chunk: number): number {
  return chunk === 0 ? begin : ends[chunk - 1]!;
}
