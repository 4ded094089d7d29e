import { countWork } from "@d-engine/core";
import type { KeyRange } from "../prefix-range.js";
import { type KvRecord, nextRecord } from "../records/record.js";
import {
  eventOwner,
  setOwner,
  type ValueLocation,
  type ValueSlabs,
} from "../records/value-slabs.js";
import { eventBytes, type KvEvent } from "./kv-event.js";

/**
 * A chunk of the history, stored as rows in two arrays. One object per event would double the cost
 * of a put, because the garbage collector must trace each of 100,000 retained events. Records are
 * therefore flattened too, and rebuilt on demand. A value is kept as a reference to the shared
 * buffer it lives in.
 *
 * A key's new record is derived from its previous one (`nextRecord`), apart from the value and the
 * lease. Chunks are append-only, except that a previous value may move.
 *
 * Memory is freed one chunk at a time, so a chunk also counts as full once its events retain enough
 * bytes.
 */
export class EventChunk {
  readonly firstOrdinal: number;
  /** The number of events and the bytes they retain. */
  length = 0;
  bytes = 0;
  /** The number of events that deleted a key, and that created one. */
  deletes = 0;
  creates = 0;
  /** Each row fits exactly in one CPU cache line. */
  readonly #numbers = new Float64Array(chunkEvents * numbersPerEvent);
  readonly #references = new Array<Reference>(chunkEvents * referencesPerEvent);
  /** Lease IDs of the new and previous values. Allocated lazily, since most chunks have none. */
  #leases: Float64Array | undefined;
  /** The number of events that `claimPrevious` has covered. */
  #claimed = 0;
  /** Caches `deletedKeys` until the next delete. */
  #deletedKeys: readonly string[] | undefined = [];

  /** `firstOrdinal` is the number of events that the log had before this chunk. */
  constructor(firstOrdinal = 0) {
    this.firstOrdinal = firstOrdinal;
  }

  get isFull(): boolean {
    return this.length === chunkEvents || this.bytes >= chunkBytes;
  }

  get lastRevision(): number {
    return this.revision(this.length - 1);
  }

  add(
    revision: number,
    key: string,
    record: KvRecord | undefined,
    previous: KvRecord | undefined,
    deletedRevision: number,
  ): void {
    const at = this.length++;
    const row = at * numbersPerEvent;
    const numbers = this.#numbers;
    const references = this.#references;
    numbers[row] = revision;
    references[at * referencesPerEvent] = key;
    if (record === undefined) {
      this.deletes++;
      this.#deletedKeys = undefined;
    } else {
      references[at * referencesPerEvent + 1] = record.memory;
      numbers[row + 1] = record.from;
      numbers[row + 2] = record.to;
      if (record.lease !== 0) this.#setLease(2 * at, record.lease);
    }
    if (previous === undefined) {
      this.creates++;
      numbers[row + 5] = deletedRevision;
    } else {
      references[at * referencesPerEvent + 2] = previous.memory;
      numbers[row + 3] = previous.from;
      numbers[row + 4] = previous.to;
      numbers[row + 5] = previous.modRevision;
      numbers[row + 6] = previous.createRevision;
      numbers[row + 7] = previous.version;
      if (previous.lease !== 0) this.#setLease(2 * at + 1, previous.lease);
    }
    this.bytes += this.eventBytes(at);
  }

  /**
   * Records the events as the owners of their previous values. Doing so for many events at once
   * overlaps the cache misses, which would otherwise add a quarter to the time to apply a put.
   */
  claimPrevious(): void {
    for (let at = this.#claimed; at < this.length; at++) {
      const memory = this.#references[at * referencesPerEvent + 2] as Memory;
      const from = this.#numbers[at * numbersPerEvent + 3]!;
      setOwner(memory, from, eventOwner(this.firstOrdinal + at));
    }
    this.#claimed = this.length;
  }

  /** Points an event's previous value to a copy with the same bytes. */
  movePrevious(at: number, { memory, from, to }: ValueLocation): void {
    this.#references[at * referencesPerEvent + 2] = memory;
    this.#numbers[at * numbersPerEvent + 3] = from;
    this.#numbers[at * numbersPerEvent + 4] = to;
  }

  /** Releases the values that these events replaced. No later event refers to them. */
  releasePrevious(values: ValueSlabs): void {
    this.claimPrevious();
    const numbers = this.#numbers;
    for (let at = 0; at < this.length; at++) {
      const row = at * numbersPerEvent;
      const memory = this.#references[at * referencesPerEvent + 2] as Memory;
      values.release(memory, numbers[row + 4]! - numbers[row + 3]!);
    }
  }

  revision(at: number): number {
    return this.#numbers[at * numbersPerEvent]!;
  }

  key(at: number): string {
    return this.#references[at * referencesPerEvent] as string;
  }

  isDelete(at: number): boolean {
    return this.#references[at * referencesPerEvent + 1] === undefined;
  }

  /** Returns the keys that these events deleted, sorted and without duplicates. */
  deletedKeys(): readonly string[] {
    if (this.#deletedKeys === undefined) {
      const keys = new Set<string>();
      for (let at = 0; at < this.length; at++) if (this.isDelete(at)) keys.add(this.key(at));
      this.#deletedKeys = [...keys].sort();
    }
    return this.#deletedKeys;
  }

  /** Returns the net number of keys in `range` removed by the events from index `first` on. */
  keysLost({ from, to }: KeyRange, first: number): number {
    if (this.deletes === 0 && this.creates === 0) return 0;
    const references = this.#references;
    let lost = 0;
    for (let at = first; at < this.length; at++) {
      const row = at * referencesPerEvent;
      const isThere = references[row + 1] !== undefined;
      const wasThere = references[row + 2] !== undefined;
      if (isThere === wasThere) continue;
      const key = references[row] as string;
      if (key >= from && key < to) lost += wasThere ? 1 : -1;
    }
    // The rows are contiguous, so about 16 count as one unit of work.
    countWork("reading keys", Math.ceil((this.length - first) / 16));
    return lost;
  }

  eventBytes(at: number): number {
    const row = at * numbersPerEvent;
    const previousBytes = this.#numbers[row + 4]! - this.#numbers[row + 3]!;
    return eventBytes(this.key(at).length, previousBytes);
  }

  event(at: number): KvEvent {
    const row = at * numbersPerEvent;
    const numbers = this.#numbers;
    const revision = numbers[row]!;
    const memory = this.#references[at * referencesPerEvent + 1] as Memory;
    const previous = this.#previous(at);
    const record =
      memory &&
      nextRecord(
        previous,
        memory,
        numbers[row + 1]!,
        numbers[row + 2]!,
        revision,
        this.#lease(2 * at),
      );
    const deletedRevision = previous === undefined ? numbers[row + 5]! : 0;
    return { revision, key: this.key(at), record, previous, deletedRevision };
  }

  /** Total size of the event's new and previous values. */
  valueBytes(at: number): number {
    const row = at * numbersPerEvent;
    const numbers = this.#numbers;
    return numbers[row + 2]! - numbers[row + 1]! + numbers[row + 4]! - numbers[row + 3]!;
  }

  /** Returns the index of the first event at or after `revision`. */
  lowerBound(revision: number): number {
    let low = 0;
    let high = this.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.revision(middle) < revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #previous(at: number): KvRecord | undefined {
    const memory = this.#references[at * referencesPerEvent + 2] as Memory;
    if (memory === undefined) return undefined;
    const row = at * numbersPerEvent;
    const numbers = this.#numbers;
    return {
      memory,
      from: numbers[row + 3]!,
      to: numbers[row + 4]!,
      createRevision: numbers[row + 6]!,
      modRevision: numbers[row + 5]!,
      version: numbers[row + 7]!,
      lease: this.#lease(2 * at + 1),
    };
  }

  #lease(at: number): number {
    return this.#leases === undefined ? 0 : this.#leases[at]!;
  }

  #setLease(at: number, lease: number): void {
    this.#leases ??= new Float64Array(2 * chunkEvents);
    this.#leases[at] = lease;
  }
}

/** A value's buffer. `undefined` if there is no value: after a delete, or before a create. */
type Memory = ArrayBufferLike | undefined;
/** Per event: the key, the new value's buffer, and the previous value's buffer. */
type Reference = string | Memory;
const referencesPerEvent = 3;

/**
 * Per event: the revision; the new value's start and end; the previous value's start and end; and
 * its mod revision, create revision and version. For a create, the mod revision slot holds the
 * revision that last deleted the key.
 */
const numbersPerEvent = 8;

/** Events per chunk: small enough to search cheaply, large enough to keep the list short. */
export const chunkEvents = 1024;

/** Bytes per chunk: large relative to a chunk's arrays, small relative to the history limit. */
export const chunkBytes = 1_048_576;
