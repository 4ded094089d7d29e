import { countWork } from "@d-engine/core";
import type { KvEvent, KvRecord, RevisionEvents } from "@d-engine/kv";

/** Bit flags that select puts, deletes and previous values for a watch. */
export type EventForm = number;
export const WITH_PREVIOUS = 1;
export const NO_PUT = 2;
export const NO_DELETE = 4;

/** The events of one revision, read from the history once and shared by all matching watches. */
export class SharedEventBatch {
  readonly revision: number;
  /** All events of the revision, for watches whose range covers them all. */
  readonly all: RangeEvents;
  /** Whether the events are loaded from the history lazily, in slices, when a watch reads them. */
  readonly isLarge: boolean;
  readonly bytes: number;
  /** Number of watches that have unread events from this batch. */
  holders = 0;
  /** Source of the events not loaded yet. Cleared when done, to release its pages. */
  #source: RevisionSource | undefined;
  readonly #events: KvEvent[] = [];
  #isOrdered: boolean | undefined;

  constructor(source: RevisionSource, isLarge: boolean) {
    this.revision = source.revision;
    this.#source = source;
    this.isLarge = isLarge;
    this.all = new RangeEvents(this);
    let bytes = 0;
    for (let at = 0; at < source.length; at++) {
      bytes +=
        frameBytes +
        source.key(at).length +
        (source.valueBytes?.(at) ?? bytesOfValues(source.event(at)));
    }
    this.bytes = bytes;
    if (isLarge) source.keep?.();
    else this.load(source.length);
  }

  /** The events loaded so far, which are complete once `load` returns true. */
  get events(): readonly KvEvent[] {
    return this.#events;
  }

  /** Loads up to `eventsMax` more events. Returns true once all are loaded. */
  load(eventsMax: number): boolean {
    const source = this.#source;
    if (source === undefined) return true;
    const events = this.#events;
    const end = Math.min(source.length, events.length + eventsMax);
    countWork("telling watches", end - events.length);
    for (let at = events.length; at < end; at++) events.push(source.event(at));
    if (end < source.length) return false;
    this.#source = undefined;
    return true;
  }

  /** All events of the revision, whether loaded or not. */
  get source(): RevisionSource {
    return this.#source ?? new ListedEvents(this.#events);
  }

  /** Returns the events whose keys are in `[from, to)`. */
  between(from: string, to: string): readonly KvEvent[] {
    const { events } = this;
    this.#isOrdered ??= isOrdered(events);
    if (this.#isOrdered) return events.slice(lowerBound(events, from), lowerBound(events, to));
    countWork("telling watches", events.length);
    return events.filter(({ key }) => from <= key && key < to);
  }
}

/** The events of a revision within one key range, shared by the watches on that range. */
export class RangeEvents {
  readonly of: SharedEventBatch;
  readonly #from: string | undefined;
  readonly #to: string | undefined;
  #first: EventGroup | undefined;
  #others: EventGroup[] | undefined;

  /** Without `from` and `to`, covers all events. */
  constructor(of: SharedEventBatch, from?: string, to?: string) {
    this.of = of;
    this.#from = from;
    this.#to = to;
  }

  /** Returns the group shared by all watches with these `EventForm` flags. */
  in(form: EventForm): EventGroup {
    this.#first ??= this.#group(form);
    if (this.#first.form === form) return this.#first;
    this.#others ??= [];
    let group = this.#others.find((one) => one.form === form);
    if (group === undefined) {
      group = this.#group(form);
      this.#others.push(group);
    }
    return group;
  }

  #group(form: EventForm): EventGroup {
    return new EventGroup(this.of, form, this.#from, this.#to);
  }
}

/**
 * The events of a revision that match one key range and one set of `EventForm` flags. For a large
 * revision, they are filtered incrementally as watches read them.
 */
export class EventGroup {
  readonly of: SharedEventBatch;
  readonly form: EventForm;
  /** The matching events, or `undefined` until filtering is complete. */
  made: readonly KvEvent[] | undefined;
  /** Size of the matching events, once they have been filtered. */
  bytes = 0;
  readonly #from: string | undefined;
  readonly #to: string | undefined;
  #filtering:
    | { readonly all: readonly KvEvent[]; readonly found: KvEvent[]; next: number }
    | undefined;

  constructor(
    of: SharedEventBatch,
    form: EventForm,
    from: string | undefined,
    to: string | undefined,
  ) {
    this.of = of;
    this.form = form;
    this.#from = from;
    this.#to = to;
    if (!of.isLarge) this.make(Number.POSITIVE_INFINITY);
  }

  /** Filters up to `eventsMax` more events. Returns true when done. */
  make(eventsMax: number): boolean {
    if (this.made !== undefined) return true;
    const { of, form } = this;
    if (!of.load(eventsMax)) return false;
    if (this.#filtering === undefined) {
      const to = this.#to;
      const isPart = this.#from !== undefined && to !== undefined;
      const all = isPart ? of.between(this.#from as string, to) : of.events;
      // A large revision needs slices even without a filter, to read its values.
      if (!isPart && form === WITH_PREVIOUS && !of.isLarge) {
        for (const event of all) loadValues(event);
        this.bytes = of.bytes;
        this.made = all;
        return true;
      }
      this.#filtering = { all, found: [], next: 0 };
    }
    const { all, found, next } = this.#filtering;
    const end = Math.min(all.length, next + eventsMax);
    for (let at = next; at < end; at++) {
      const event = inForm(all[at]!, form);
      if (event === undefined) continue;
      found.push(event);
      loadValues(event);
      this.bytes += eventBytes(event);
    }
    countWork("telling watches", end - next);
    this.#filtering.next = end;
    if (end < all.length) return false;
    this.#filtering = undefined;
    this.made = found;
    return true;
  }
}

/** Size of an event for accounting: its key and values, plus a fixed overhead. */
export function eventBytes(event: KvEvent): number {
  return frameBytes + event.key.length + bytesOfValues(event);
}

/** The events of one revision, either in the history or in a list. */
export type RevisionSource = Pick<
  RevisionEvents,
  "revision" | "length" | "key" | "event" | "valueBytes" | "keep"
>;

export class ListedEvents implements RevisionSource {
  readonly #events: readonly KvEvent[];

  constructor(events: readonly KvEvent[]) {
    this.#events = events;
  }

  get revision(): number {
    return this.event(0).revision;
  }

  get length(): number {
    return this.#events.length;
  }

  key(at: number): string {
    return this.event(at).key;
  }

  event(at: number): KvEvent {
    return this.#events[at]!;
  }

  valueBytes(at: number): number {
    return bytesOfValues(this.event(at));
  }
}

/** Adapts an event to `form`, or returns `undefined` if it is filtered out. */
function inForm(event: KvEvent, form: EventForm): KvEvent | undefined {
  const { revision, key, record, previous, deletedRevision } = event;
  if ((form & (record === undefined ? NO_DELETE : NO_PUT)) !== 0) return undefined;
  if ((form & WITH_PREVIOUS) !== 0 || previous === undefined) return event;
  return { revision, key, record, previous: undefined, deletedRevision };
}

/** Reads large values now. Their files may be gone by the time a slow reader asks for them. */
function loadValues({ record, previous }: KvEvent): void {
  void record?.memory;
  void previous?.memory;
}

/** Whether the events are sorted by key, as those of a range delete are. */
function isOrdered(events: readonly KvEvent[]): boolean {
  countWork("telling watches", Math.ceil(events.length / comparisonsPerStep));
  for (let at = 1; at < events.length; at++) {
    if (events[at - 1]!.key >= events[at]!.key) return false;
  }
  return true;
}

/** Returns the index of the first event whose key is not less than `key`. */
function lowerBound(events: readonly KvEvent[], key: string): number {
  let low = 0;
  let high = events.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (events[middle]!.key < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

function bytesOfValues({ record, previous }: KvEvent): number {
  return valueBytes(record) + valueBytes(previous);
}

function valueBytes(record: KvRecord | undefined): number {
  return record === undefined ? 0 : record.to - record.from;
}

const frameBytes = 64;

/** Number of key comparisons that count as one work step. */
export const comparisonsPerStep = 16;
