import { countWork } from "../../../base/work.ts";
import type { KvEvent } from "./kv-event.ts";
import type { RevisionEvents } from "./revision-events.ts";

/** Looks up one revision's events by key. Built once for a revision with many events. */
export class RevisionIndex {
  readonly #events: RevisionEvents;
  /** Event indexes sorted by key; `undefined` if the events are already in key order. */
  readonly #order: Int32Array | undefined;

  constructor(events: RevisionEvents) {
    this.#events = events;
    // The events of a range delete are already sorted.
    if (!isSorted(events)) {
      const keys = Array.from({ length: events.length }, (_, at) => events.key(at));
      this.#order = Int32Array.from(keys.keys()).sort((a, b) => (keys[a]! < keys[b]! ? -1 : 1));
    }
    countWork("reading keys", events.length);
  }

  get length(): number {
    return this.#events.length;
  }

  find(key: string): KvEvent | undefined {
    const places = this.#order;
    let low = 0;
    let high = this.#events.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#events.key(places?.[middle] ?? middle) < key) low = middle + 1;
      else high = middle;
    }
    const place = places?.[low] ?? low;
    if (low === this.#events.length || this.#events.key(place) !== key) return undefined;
    return this.#events.event(place);
  }
}

function isSorted(events: RevisionEvents): boolean {
  let before = "";
  for (let at = 0; at < events.length; at++) {
    const key = events.key(at);
    if (before > key) return false;
    before = key;
  }
  return true;
}
