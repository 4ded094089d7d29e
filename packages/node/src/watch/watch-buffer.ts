import type { KvEvent } from "@d-engine/kv";
import type { EventGroup } from "./shared-event-batch.js";
import type { UnreadEvents } from "./unread-events.js";

/** Whole revisions, oldest first. */
export interface WatchBatch {
  /** The same list for all watches that want the same of a single revision. */
  readonly events: readonly KvEvent[];
  /** Of the last event. */
  readonly revision: number;
}

export interface BufferBounds {
  readonly eventsMax: number;
  readonly bytesMax: number;
  /** What one revision counts as at most. */
  readonly revisionEventsMax: number;
  readonly revisionBytesMax: number;
}

/**
 * No revision counts as more than half of a bound, however large it is: a reader who has one of that
 * kind before him still has time for what follows.
 */
export function bufferBounds(eventsMax: number, bytesMax: number): BufferBounds {
  return {
    eventsMax,
    bytesMax,
    revisionEventsMax: Math.ceil(eventsMax / 2),
    revisionBytesMax: Math.ceil(bytesMax / 2),
  };
}

/**
 * What one watch has unread: a group of events for each revision, which watches of the same keys
 * share. So events of one revision come out together, or not yet (W4). A chain and not an array:
 * nearly all of many thousand buffers are empty at any moment.
 */
export class WatchBuffer {
  readonly #bounds: BufferBounds;
  readonly #unread: UnreadEvents;
  #oldest: Held | undefined;
  #newest: Held | undefined;
  #events = 0;
  #bytes = 0;
  /** Groups that are not counted, as nobody has looked yet what is in them. */
  #uncounted = 0;

  constructor(bounds: BufferBounds, unread: UnreadEvents) {
    this.#bounds = bounds;
    this.#unread = unread;
  }

  get isEmpty(): boolean {
    return this.#oldest === undefined;
  }

  /** The first revision that waits. */
  get oldestRevision(): number | undefined {
    return this.#oldest?.group.of.revision;
  }

  /** Whether so much waits that the history had better be read later. */
  get isHalfFull(): boolean {
    const { eventsMax, bytesMax } = this.#bounds;
    return 2 * this.#events >= eventsMax || 2 * this.#bytes >= bytesMax;
  }

  /**
   * Takes a group in. `false`: there is no room for it, which only a `bounded` one needs. The first
   * revision always has some: a watch that goes on behind an overflow gets past it, however large it is.
   */
  add(group: EventGroup, room: "bounded" | "enough"): boolean {
    const held: Held = { group, events: 0, bytes: 0, next: undefined };
    if (group.made === undefined) {
      this.#uncounted += 1;
    } else {
      this.#measure(held, group.made.length);
      const { eventsMax, bytesMax } = this.#bounds;
      const events = this.#events + held.events;
      const bytes = this.#bytes + held.bytes;
      const isFull = events > eventsMax || bytes > bytesMax;
      if (isFull && room === "bounded" && this.#oldest !== undefined) return false;
      this.#events = events;
      this.#bytes = bytes;
    }
    if (this.#newest === undefined) this.#oldest = held;
    else this.#newest.next = held;
    this.#newest = held;
    this.#unread.hold(group.of);
    return true;
  }

  /**
   * Looks at no more than `eventsMax` events of groups into which nobody has looked, and drops those that are
   * empty. Returns whether nothing is left to look into. The first of many watches has the work for all.
   */
  settle(eventsMax: number): boolean {
    let last: Held | undefined;
    for (let held = this.#oldest; held !== undefined && this.#uncounted > 0; held = held.next) {
      if (held.events === 0) {
        const { group } = held;
        if (!group.make(eventsMax)) return false;
        this.#uncounted -= 1;
        const length = group.made?.length ?? 0;
        if (length === 0) {
          this.#drop(held, last);
          continue;
        }
        this.#measure(held, length);
        this.#events += held.events;
        this.#bytes += held.bytes;
      }
      last = held;
    }
    return true;
  }

  /** The oldest revisions, as many as have `bytesMax` together, and at least one that is settled. */
  take(bytesMax: number): WatchBatch | undefined {
    const first = this.#oldest;
    const events = first?.group.made;
    if (first === undefined || first.events === 0 || events === undefined) return undefined;
    this.#shift(first);
    let { revision } = first.group.of;
    let { bytes } = first.group;
    let together: KvEvent[] | undefined;
    for (let next = this.#oldest; next !== undefined && next.events > 0; next = this.#oldest) {
      bytes += next.group.bytes;
      if (bytes > bytesMax) break;
      this.#shift(next);
      together ??= events.slice();
      for (const event of next.group.made ?? []) together.push(event);
      revision = next.group.of.revision;
    }
    return { events: together ?? events, revision };
  }

  clear(): void {
    for (let held = this.#oldest; held !== undefined; held = held.next) {
      this.#unread.release(held.group.of);
    }
    this.#oldest = undefined;
    this.#newest = undefined;
    this.#events = 0;
    this.#bytes = 0;
    this.#uncounted = 0;
  }

  /** Takes out the oldest. */
  #shift(held: Held): void {
    this.#oldest = held.next;
    if (held.next === undefined) this.#newest = undefined;
    this.#events -= held.events;
    this.#bytes -= held.bytes;
    this.#unread.release(held.group.of);
  }

  #drop(held: Held, last: Held | undefined): void {
    if (last === undefined) this.#oldest = held.next;
    else last.next = held.next;
    if (held.next === undefined) this.#newest = last;
    this.#unread.release(held.group.of);
  }

  #measure(held: Held, events: number): void {
    const { revisionEventsMax, revisionBytesMax } = this.#bounds;
    const { bytes } = held.group;
    held.events = Math.min(events, revisionEventsMax);
    held.bytes = Math.min(bytes, revisionBytesMax);
  }
}

interface Held {
  readonly group: EventGroup;
  /** What it counts as; 0: that is not known yet. */
  events: number;
  bytes: number;
  next: Held | undefined;
}
