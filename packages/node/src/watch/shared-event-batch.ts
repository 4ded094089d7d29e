import { countWork } from "@d-engine/core";
import type { KvEvent, KvRecord, RevisionEvents } from "@d-engine/kv";

/** Whether a watch wants puts, deletes, and what was there before: bits of one number. */
export type EventForm = number;
export const WITH_PREVIOUS = 1;
export const NO_PUT = 2;
export const NO_DELETE = 4;

/**
 * What one revision did, taken out of the history once for all watches that want any of it. What many
 * of them have unread takes memory once.
 */
export class SharedEventBatch {
  readonly revision: number;
  /** All of its events, for watches that want no less. */
  readonly all: ToldEvents;
  /** Its events lie in the history until somebody reads them, in turns of his own. */
  readonly isLarge: boolean;
  readonly bytes: number;
  /** How many watches have some of it unread. */
  holders = 0;
  /** Where the others are. Let go when there are none: it holds on to its neighbours in the history. */
  #source: RevisionSource | undefined;
  /** Those that were taken out so far. */
  readonly #events: KvEvent[] = [];
  #isOrdered: boolean | undefined;

  constructor(source: RevisionSource, isLarge: boolean) {
    this.revision = source.revision;
    this.#source = source;
    this.isLarge = isLarge;
    this.all = new ToldEvents(this);
    let bytes = 0;
    for (let at = 0; at < source.length; at++) {
      bytes +=
        frameBytes +
        source.key(at).length +
        (source.valueBytes?.(at) ?? bytesOfValues(source.event(at)));
    }
    this.bytes = bytes;
    if (!isLarge) this.takeOut(source.length);
  }

  /** Those that were taken out: all of them once `takeOut` has said so. */
  get events(): readonly KvEvent[] {
    return this.#events;
  }

  /** Makes objects of at most so many events more; returns whether all are there. */
  takeOut(eventsMax: number): boolean {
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

  /** All of its events, wherever they are. */
  get source(): RevisionSource {
    return this.#source ?? new ListedEvents(this.#events);
  }

  /** The events of the keys from `from` up to, without, `to`. */
  between(from: string, to: string): readonly KvEvent[] {
    const { events } = this;
    this.#isOrdered ??= isOrdered(events);
    if (this.#isOrdered) return events.slice(lowerBound(events, from), lowerBound(events, to));
    countWork("telling watches", events.length);
    return events.filter(({ key }) => from <= key && key < to);
  }
}

/** The events of a revision in one range of keys, for the watches of that range. */
export class ToldEvents {
  readonly of: SharedEventBatch;
  readonly #from: string | undefined;
  readonly #to: string | undefined;
  #first: EventGroup | undefined;
  #others: EventGroup[] | undefined;

  /** Without a range: all of them. */
  constructor(of: SharedEventBatch, from?: string, to?: string) {
    this.of = of;
    this.#from = from;
    this.#to = to;
  }

  /** The same for all who want them in this form. */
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
 * What all watches with the same keys and wishes are told of a revision. Of a large one it is picked out
 * piece by piece, in turns of its readers.
 */
export class EventGroup {
  readonly of: SharedEventBatch;
  readonly form: EventForm;
  /** `undefined` until all is picked out. */
  made: readonly KvEvent[] | undefined;
  /** Of its events, when they are picked out. */
  bytes = 0;
  readonly #from: string | undefined;
  readonly #to: string | undefined;
  #picking:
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

  /** Goes on with at most so many events; returns whether that was all. */
  make(eventsMax: number): boolean {
    if (this.made !== undefined) return true;
    const { of, form } = this;
    if (!of.takeOut(eventsMax)) return false;
    if (this.#picking === undefined) {
      const to = this.#to;
      const isPart = this.#from !== undefined && to !== undefined;
      const all = isPart ? of.between(this.#from as string, to) : of.events;
      if (!isPart && form === WITH_PREVIOUS) {
        this.bytes = of.bytes;
        this.made = all;
        return true;
      }
      this.#picking = { all, found: [], next: 0 };
    }
    const { all, found, next } = this.#picking;
    const end = Math.min(all.length, next + eventsMax);
    for (let at = next; at < end; at++) {
      const event = inForm(all[at]!, form);
      if (event === undefined) continue;
      found.push(event);
      this.bytes += eventBytes(event);
    }
    countWork("telling watches", end - next);
    this.#picking.next = end;
    if (end < all.length) return false;
    this.#picking = undefined;
    this.made = found;
    return true;
  }
}

/** What an event counts as: its bytes, and what it costs to hold or send them. */
export function eventBytes(event: KvEvent): number {
  return frameBytes + event.key.length + bytesOfValues(event);
}

/** Events of one revision where they lie, or in a list. */
export type RevisionSource = Pick<
  RevisionEvents,
  "revision" | "length" | "key" | "event" | "valueBytes"
>;

/** All events of one revision, in a list. */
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

/** `undefined`: it is not wanted. */
function inForm(event: KvEvent, form: EventForm): KvEvent | undefined {
  const { revision, key, record, previous, deletedRevision } = event;
  if ((form & (record === undefined ? NO_DELETE : NO_PUT)) !== 0) return undefined;
  if ((form & WITH_PREVIOUS) !== 0 || previous === undefined) return event;
  return { revision, key, record, previous: undefined, deletedRevision };
}

/** As those of a range that was deleted are. */
function isOrdered(events: readonly KvEvent[]): boolean {
  countWork("telling watches", Math.ceil(events.length / looksPerStep));
  for (let at = 1; at < events.length; at++) {
    if (events[at - 1]!.key >= events[at]!.key) return false;
  }
  return true;
}

/** The place of the first event whose key is `key` or comes behind it. */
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

/** Keys that are merely compared in the time of one step of work. */
export const looksPerStep = 16;
