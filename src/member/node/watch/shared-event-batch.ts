import { invariant } from "../../../base/invariant.ts";
import { countWork } from "../../../base/work.ts";
import type { KvEvent } from "../../../store/kv/history/kv-event.ts";
import type { RevisionEvents } from "../../../store/kv/history/revision-events.ts";
import { PART_BYTES } from "../../../store/kv/parts.ts";
import type { KvRecord } from "../../../store/kv/records/record.ts";

/** Bit flags that select puts, deletes and previous values for a watch. */
export type EventForm = number;
export const WITH_PREVIOUS = 1;
export const NO_PUT = 2;
export const NO_DELETE = 4;

/** A revision above this size is read in slices, however few events it has. */
const smallRevisionBytesMax = 8 * 1024 * 1024;
/** Default limit on the previous values that one revision may bring to a watch. */
export const PREVIOUS_BYTES_MAX = 64 * 1024 * 1024;

/** This many ranges each scan the events of an unordered revision. For more, its keys are sorted. */
const scansMax = 4;

/** The events of one revision, read from the history once and shared by all matching watches. */
export class SharedEventBatch {
  readonly revision: number;
  /** All events of the revision, for watches whose range covers them all. */
  readonly all: RangeEvents;
  /** Whether the events are loaded from the history lazily, in slices, when a watch reads them. */
  readonly isLarge: boolean;
  /** The memory that its events may take. */
  readonly bytes: number;
  /** Number of watches that have unread events from this batch. */
  holders = 0;
  /** Kept while a watch may filter a large revision, and then cleared to release its pages. */
  #source: RevisionSource | undefined;
  readonly #events: KvEvent[] = [];
  #withPrevious: Map<number, KvEvent> | undefined;
  #isOrdered: boolean | undefined;
  #scans = 0;
  /** The indexes of the events, in the order of their keys. */
  #byKey: number[] | undefined;

  constructor(source: RevisionSource, isLong: boolean) {
    this.revision = source.revision;
    this.#source = source;
    this.all = new RangeEvents(this);
    let keys = 0;
    let values = 0;
    for (let at = 0; at < source.length; at++) {
      keys += frameBytes + source.key(at).length;
      values += valueBytesAt(source, at);
    }
    this.isLarge = isLong || (source.length > 1 && values > smallRevisionBytesMax);
    this.bytes = keys + (this.isLarge ? Math.min(values, PREVIOUS_BYTES_MAX) : values);
    if (this.isLarge) source.keep?.();
    else {
      this.load(source.length);
      this.dropSource();
    }
  }

  /**
   * The events loaded so far, which are complete once `load` returns true. Those of a large revision
   * lack their previous records, which `withPrevious` reads.
   */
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
    const form = this.isLarge ? 0 : WITH_PREVIOUS;
    for (let at = events.length; at < end; at++) events.push(inForm(source.event(at), form));
    return end === source.length;
  }

  /** All events of a large revision, whether loaded or not. */
  get source(): RevisionSource {
    invariant(this.#source !== undefined, "reading a revision that is no longer shared");
    return this.#source;
  }

  /** Returns an event of a large revision with its previous record, which all watches share. */
  withPrevious(at: number): KvEvent {
    this.#withPrevious ??= new Map();
    const event = this.#withPrevious.get(at) ?? this.source.event(at);
    this.#withPrevious.set(at, event);
    return event;
  }

  dropSource(): void {
    this.#withPrevious = undefined;
    this.#source = undefined;
  }

  /** Returns events, in their order, that include all whose keys are in `[from, to)`. */
  around(from: string, to: string): Candidates {
    const { events } = this;
    this.#isOrdered ??= isOrdered(events);
    if (this.#isOrdered) return { next: lowerBound(events, from), end: lowerBound(events, to) };
    // A sort cannot be done in slices.
    if (this.isLarge || ++this.#scans <= scansMax) return { next: 0, end: events.length };
    this.#byKey ??= sortedByKey(events);
    const order = this.#byKey;
    const indexes = order.slice(lowerBound(events, from, order), lowerBound(events, to, order));
    return { next: 0, end: indexes.length, indexes: indexes.sort((one, other) => one - other) };
  }
}

/** The positions `[next, end)` in `indexes`, or without those in a revision's events. */
interface Candidates {
  next: number;
  readonly end: number;
  readonly indexes?: readonly number[];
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
  /** Whether the group was given up, because its previous values exceed the limit. */
  isOversized = false;
  #filtering: Filtering | undefined;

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

  /**
   * Filters up to `eventsMax` more events, or reads some of their values. Returns true when done.
   * No value is kept before the previous values are known to fit in `previousBytesMax`.
   */
  make(eventsMax: number, previousBytesMax = Number.POSITIVE_INFINITY): boolean {
    if (this.made !== undefined || this.isOversized) return true;
    const { of, form } = this;
    if (!of.load(eventsMax)) return false;
    if (this.#filtering === undefined) {
      const from = this.#from;
      // A large revision needs slices even without a filter, to read its values.
      if (from === undefined && form === WITH_PREVIOUS && !of.isLarge) {
        for (const event of of.events) loadValues(event);
        this.bytes = of.bytes;
        this.made = of.events;
        return true;
      }
      const left =
        from === undefined ? { next: 0, end: of.events.length } : of.around(from, this.#to!);
      this.#filtering = { found: [], left, previousBytes: 0, loaded: [] };
    }
    const filtering = this.#filtering;
    this.#filter(filtering, eventsMax);
    this.isOversized = filtering.found.length > 1 && filtering.previousBytes > previousBytesMax;
    if (!this.isOversized) {
      if (filtering.left.next < filtering.left.end || !this.#load(filtering, eventsMax))
        return false;
      this.made = filtering.loaded;
    }
    this.#filtering = undefined;
    return true;
  }

  get #readsPrevious(): boolean {
    return this.of.isLarge && (this.form & WITH_PREVIOUS) !== 0;
  }

  #filter(filtering: Filtering, eventsMax: number): void {
    const { of, form } = this;
    const from = this.#from;
    const { left } = filtering;
    let steps = 0;
    for (; left.next < left.end && steps < eventsMax; left.next++) {
      const at = left.indexes?.[left.next] ?? left.next;
      const { key, record } = of.events[at]!;
      steps += this.#readsPrevious ? 1 : 1 / comparisonsPerStep;
      if (from !== undefined && (key < from || key >= this.#to!)) continue;
      if ((form & (record === undefined ? NO_DELETE : NO_PUT)) !== 0) continue;
      if (this.#readsPrevious)
        filtering.previousBytes += valueBytesAt(of.source, at) - valueBytes(record);
      filtering.found.push(at);
    }
    countWork("telling watches", Math.floor(steps));
  }

  /** Reads a slice of the found events with their values. Returns true once all are read. */
  #load({ found, loaded }: Filtering, eventsMax: number): boolean {
    const { of, form } = this;
    const start = loaded.length;
    const end = Math.min(found.length, start + eventsMax);
    const bytesEnd = Number.isFinite(eventsMax) ? this.bytes + PART_BYTES : eventsMax;
    while (loaded.length < end && this.bytes < bytesEnd) {
      const at = found[loaded.length]!;
      const event = this.#readsPrevious ? of.withPrevious(at) : inForm(of.events[at]!, form);
      loadValues(event);
      loaded.push(event);
      this.bytes += eventBytes(event);
    }
    countWork("telling watches", loaded.length - start);
    return loaded.length === found.length;
  }
}

interface Filtering {
  /** The indexes of the matching events. */
  readonly found: number[];
  readonly left: Candidates;
  previousBytes: number;
  readonly loaded: KvEvent[];
}

function valueBytesAt(source: RevisionSource, at: number): number {
  return source.valueBytes?.(at) ?? bytesOfValues(source.event(at));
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

/** Drops the previous record of an event, unless `form` asks for it. */
function inForm(event: KvEvent, form: EventForm): KvEvent {
  const { revision, key, record, previous } = event;
  if ((form & WITH_PREVIOUS) !== 0 || previous === undefined) return event;
  return { revision, key, record, previous: undefined };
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

function sortedByKey(events: readonly KvEvent[]): number[] {
  const comparisons = events.length * Math.log2(events.length);
  countWork("telling watches", Math.ceil(comparisons / comparisonsPerStep));
  // A revision changes each key only once.
  return events
    .map((_, at) => at)
    .sort((one, other) => (events[one]!.key < events[other]!.key ? -1 : 1));
}

/** Returns the position of the first key that is not less than `key`, in `order` if that is given. */
function lowerBound(events: readonly KvEvent[], key: string, order?: readonly number[]): number {
  let low = 0;
  let high = events.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (events[order?.[middle] ?? middle]!.key < key) low = middle + 1;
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
