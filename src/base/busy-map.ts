/**
 * A `Map` for entries that come and go with every call.
 *
 * V8 replaces a map's table as entries are added and deleted, and allocates the new table in the old
 * generation if the previous one was there. Those dead tables then keep all that they pointed to alive
 * until a full collection. So this class starts a new map now and then, which stays young.
 */
export class BusyMap<Key, Value> {
  #map = new Map<Key, Value>();
  #deletes = 0;

  get size(): number {
    return this.#map.size;
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  set(key: Key, value: Value): void {
    this.#map.set(key, value);
  }

  delete(key: Key): boolean {
    const map = this.#map;
    if (!map.delete(key)) return false;
    if (++this.#deletes < 4 * map.size + deletesMin) return true;
    this.#deletes = 0;
    this.#map = new Map(map);
    return true;
  }

  /** Returns a copy, in the order of insertion. */
  values(): Value[] {
    return [...this.#map.values()];
  }

  /** Returns a copy, in the order of insertion. */
  entries(): [Key, Value][] {
    return [...this.#map];
  }
}

const deletesMin = 64;
