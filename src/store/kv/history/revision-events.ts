import { invariant } from "../../../base/invariant.ts";
import type { Cursor } from "../pages/cursor.ts";
import type { Tree } from "../pages/tree.ts";
import { EventCell, type EventTrees } from "./event-cell.ts";
import type { KvEvent } from "./kv-event.ts";

/**
 * All events of one revision, in order. Event objects are created on demand, so a reader that
 * filters by key pays only for those it uses. Valid until the revision is compacted.
 */
export interface RevisionEvents extends Iterable<KvEvent> {
  readonly revision: number;
  readonly length: number;
  /** Returns an event's key, one character per byte. `at` must be less than `length`. */
  key(at: number): string;
  event(at: number): KvEvent;
  /** Total size of the event's new and previous values. */
  valueBytes?(at: number): number;
  /** Keeps the events readable after a compaction, as a view of the store would. */
  keep?(): void;
}

/** The events that a store holds, and the ordinal of the first one. */
interface HeldEvents extends EventTrees {
  readonly dropped: number;
}

interface LiveEvents extends HeldEvents {
  readonly events: Tree;
  frozen(): EventTrees;
}

/** The events of one revision, read in place from the tree of events. */
export class StoredRevision implements RevisionEvents {
  readonly revision: number;
  readonly length: number;
  readonly #log: LiveEvents;
  readonly #first: number;
  readonly #keys: readonly string[];
  #frozen: HeldEvents | undefined;
  /** The cursor of the last read, its index, and the version of the live tree at that time. */
  #cursor: Cursor | undefined;
  #at = 0;
  #version = 0;

  /** `first` is the ordinal of the revision's first event. `keys` are those of its first events. */
  constructor(
    log: LiveEvents,
    revision: number,
    first: number,
    length: number,
    keys: readonly string[] = [],
  ) {
    this.#keys = keys;
    this.#log = log;
    this.revision = revision;
    this.#first = first;
    this.length = length;
  }

  key(at: number): string {
    return at < this.#keys.length ? this.#keys[at]! : this.#open(at).key;
  }

  event(at: number): KvEvent {
    return this.#open(at).event(this.#frozen ?? this.#log);
  }

  valueBytes(at: number): number {
    return this.#open(at).valueBytes;
  }

  keep(): void {
    this.#frozen ??= { ...this.#log.frozen(), dropped: this.#log.dropped };
    this.#cursor = undefined;
  }

  *[Symbol.iterator](): Generator<KvEvent> {
    for (let at = 0; at < this.length; at++) yield this.event(at);
  }

  #open(at: number): EventCell {
    const { events, dropped } = this.#frozen ?? this.#log;
    const version = this.#frozen === undefined ? this.#log.events.version : 0;
    let cursor = version === this.#version ? this.#cursor : undefined;
    if (cursor !== undefined && at === this.#at + 1) {
      events.markUsed();
      cursor.next();
    } else if (cursor === undefined || at !== this.#at) {
      invariant(this.#first >= dropped, "the events of a compacted revision were read");
      cursor = events.cursorAtRank(this.#first - dropped + at);
    }
    this.#cursor = cursor;
    this.#at = at;
    this.#version = version;
    return cell.open(cursor);
  }
}

const cell = new EventCell();
