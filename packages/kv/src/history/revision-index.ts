import { countWork } from "@d-engine/core";
import type { KvEvent } from "./kv-event.js";
import type { RevisionEvents } from "./revision-events.js";

/** Finds the events of one revision by their keys. Made once for a revision that has many. */
export class RevisionIndex {
  readonly #events: RevisionEvents;
  /** The places of the events, in the order of their keys; `undefined` if they are in that order. */
  readonly #places: Int32Array | undefined;

  constructor(events: RevisionEvents) {
    this.#events = events;
    // As a range is deleted they are in order already.
    if (!isSorted(events)) {
      const keys = Array.from({ length: events.length }, (_, at) => events.key(at));
      this.#places = Int32Array.from(keys.keys()).sort((a, b) => (keys[a]! < keys[b]! ? -1 : 1));
    }
    countWork("reading keys", events.length);
  }

  find(key: string): KvEvent | undefined {
    const places = this.#places;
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
