import { SingleReader } from "../../client/api/single-reader.ts";

/** A change to one key. */
export type MapChange<T> =
  | {
      readonly kind: "set";
      readonly key: string;
      readonly value: T;
      /** The previous value, or `undefined` if the key is new. */
      readonly previous: T | undefined;
    }
  | { readonly kind: "delete"; readonly key: string; readonly previous: T };

/** The changes since the consumer's previous read. */
export interface MapChanges<T> {
  /** The map's revision when these changes were collected. */
  readonly revision: number;
  readonly changes: readonly MapChange<T>[];
}

/** Wraps a value so that two writes of equal values can be told apart by identity. */
export interface Held<T> {
  readonly value: T;
}

/** The view of the map that a change stream reads. */
export interface MapSource<T> {
  readonly revision: number;
  held(key: string): Held<T> | undefined;
  /** Set once the map has stopped. `error` is `undefined` after a normal close. */
  readonly end: { readonly error: unknown } | undefined;
}

/**
 * Delivers a map's changes to one consumer, coalesced per key. A slow consumer gets the oldest
 * `previous` and the latest value of each key, and nothing for a key that was added and deleted
 * again. The backlog is therefore bounded by the number of keys.
 */
export class MapChangesReader<T> extends SingleReader<MapChanges<T>> {
  readonly #source: MapSource<T>;
  /** Changed keys, each with the value that the consumer last saw. */
  #pending = new Map<string, Held<T> | undefined>();

  /** The reader is in `readers` until it ends. */
  constructor(
    source: MapSource<T>,
    signal: AbortSignal | undefined,
    readers: Set<MapChangesReader<T>>,
  ) {
    super("change stream", signal, { streams: readers });
    this.#source = source;
    this.open();
  }

  /** Records that a key has changed. */
  note(key: string, previous: Held<T> | undefined): void {
    if (!this.#pending.has(key)) this.#pending.set(key, previous);
  }

  /** Called after a whole revision has been recorded, or when the map stops. */
  notify(): void {
    this.wakeSoon();
  }

  protected take(): IteratorYieldResult<MapChanges<T>> | undefined {
    const { revision, end } = this.#source;
    const changes = this.#coalesced();
    if (changes.length > 0) return { done: false, value: { revision, changes } };
    if (end !== undefined) this.end(end.error);
    return undefined;
  }

  protected release(): void {
    this.#pending.clear();
  }

  #coalesced(): MapChange<T>[] {
    const pending = this.#pending;
    this.#pending = new Map();
    const changes: MapChange<T>[] = [];
    for (const [key, before] of pending) {
      const now = this.#source.held(key);
      const previous = before?.value;
      if (now === before) continue; // added and then deleted
      if (now !== undefined) changes.push({ kind: "set", key, value: now.value, previous });
      else changes.push({ kind: "delete", key, previous: previous as T });
    }
    return changes;
  }
}
