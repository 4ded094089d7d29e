import type { KvEvent } from "../../../store/kv/history/kv-event.ts";
import { type EventGroup, PREVIOUS_BYTES_MAX } from "./shared-event-batch.ts";
import type { UnreadEvents } from "./unread-events.ts";

/** The events of one or more whole revisions, oldest first. */
export interface WatchBatch {
  /** For a single revision, watches with the same range and filters share this list. */
  readonly events: readonly KvEvent[];
  /** Revision of the last event. */
  readonly revision: number;
}

export interface BufferLimits {
  readonly eventsMax: number;
  readonly bytesMax: number;
  /** Caps on how much a single revision counts toward the limits. */
  readonly revisionEventsMax: number;
  readonly revisionBytesMax: number;
  /** Limit on the previous values of one revision, which a reader gets all at once. */
  readonly previousBytesMax: number;
}

/**
 * Counts any revision as at most half of each limit, so that a reader facing a huge revision still
 * has buffer space for the events after it.
 */
export function bufferLimits(eventsMax: number, bytesMax: number): BufferLimits {
  return {
    eventsMax,
    bytesMax,
    revisionEventsMax: Math.ceil(eventsMax / 2),
    revisionBytesMax: Math.ceil(bytesMax / 2),
    previousBytesMax: Math.max(bytesMax, PREVIOUS_BYTES_MAX),
  };
}

/**
 * The unread events of one watch, as one shared group per revision, so a revision is never split.
 * It is a linked list instead of an array because almost all of the thousands of buffers are empty.
 */
export class WatchBuffer {
  /** The revision at which `settle` has cut the buffer off. The watch must then end. */
  oversizedRevision: number | undefined;
  readonly #limits: BufferLimits;
  readonly #unread: UnreadEvents;
  #oldest: Held | undefined;
  #newest: Held | undefined;
  #events = 0;
  #bytes = 0;
  /** Number of groups whose size is unknown because they have not been filtered yet. */
  #uncounted = 0;

  constructor(bounds: BufferLimits, unread: UnreadEvents) {
    this.#limits = bounds;
    this.#unread = unread;
  }

  get isEmpty(): boolean {
    return this.#oldest === undefined;
  }

  /** Whether `settle` has work left. */
  get isFiltering(): boolean {
    return this.#uncounted > 0;
  }

  get oldestRevision(): number | undefined {
    return this.#oldest?.group.of.revision;
  }

  /** Whether catching up from the history should pause. */
  get isHalfFull(): boolean {
    const { eventsMax, bytesMax } = this.#limits;
    return 2 * this.#events >= eventsMax || 2 * this.#bytes >= bytesMax;
  }

  /**
   * Appends a group. Returns false if `room` is `bounded` and the group does not fit. An empty
   * buffer accepts any group, so that a watch resumed after an overflow can get past a large
   * revision.
   */
  add(group: EventGroup, room: "bounded" | "enough"): boolean {
    const held: Held = { group, events: 0, bytes: 0, next: undefined };
    if (group.made === undefined) {
      this.#uncounted += 1;
    } else {
      this.#measure(held, group.made.length);
      const { eventsMax, bytesMax } = this.#limits;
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
   * Filters pending groups in slices of `eventsMax` events, and drops those that turn out empty.
   * Returns true if none is left pending. Groups are shared, so the first watch does the work for
   * all.
   */
  settle(eventsMax: number): boolean {
    let last: Held | undefined;
    for (let held = this.#oldest; held !== undefined && this.#uncounted > 0; held = held.next) {
      if (held.events === 0) {
        const { group } = held;
        if (!group.make(eventsMax, this.#limits.previousBytesMax)) return false;
        if (group.isOversized) {
          this.oversizedRevision = group.of.revision;
          for (let cut: Held | undefined = held; cut; cut = cut.next) this.#drop(cut, last);
          this.#uncounted = 0;
          break;
        }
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

  /** Takes as many of the oldest filtered revisions as fit in `bytesMax`, but at least one. */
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
    const { revisionEventsMax, revisionBytesMax } = this.#limits;
    const { bytes } = held.group;
    held.events = Math.min(events, revisionEventsMax);
    held.bytes = Math.min(bytes, revisionBytesMax);
  }
}

interface Held {
  readonly group: EventGroup;
  /** Number of events counted toward the limit, or 0 if not known yet. */
  events: number;
  bytes: number;
  next: Held | undefined;
}
