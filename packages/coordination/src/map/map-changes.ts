import { EngineError } from "@d-engine/core";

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

type Result<T> = IteratorResult<MapChanges<T>, undefined>;

/**
 * Delivers a map's changes to one consumer, coalesced per key. A slow consumer gets the oldest
 * `previous` and the latest value of each key, and nothing for a key that was added and deleted
 * again. The backlog is therefore bounded by the number of keys.
 */
export class MapChangesReader<T> implements AsyncIterableIterator<MapChanges<T>, undefined> {
  readonly #source: MapSource<T>;
  readonly #signal: AbortSignal | undefined;
  readonly #onRelease: (reader: MapChangesReader<T>) => void;
  /** Changed keys, each with the value that the consumer last saw. */
  #pending = new Map<string, Held<T> | undefined>();
  #isReleased = false;
  #isIterated = false;
  #wake: (() => void) | undefined;

  constructor(
    source: MapSource<T>,
    signal: AbortSignal | undefined,
    onRelease: (reader: MapChangesReader<T>) => void,
  ) {
    this.#source = source;
    this.#signal = signal;
    this.#onRelease = onRelease;
    signal?.addEventListener("abort", this.#onAbort, { once: true });
  }

  /** Records that a key has changed. */
  note(key: string, previous: Held<T> | undefined): void {
    if (!this.#pending.has(key)) this.#pending.set(key, previous);
  }

  /** Called after a whole revision has been recorded, or when the map stops. */
  wake(): void {
    this.#wake?.();
  }

  [Symbol.asyncIterator](): this {
    if (this.#isIterated) throw secondConsumer();
    this.#isIterated = true;
    return this;
  }

  async next(): Promise<Result<T>> {
    if (this.#wake !== undefined) throw secondConsumer();
    for (;;) {
      if (this.#isReleased) return over;
      if (this.#signal?.aborted) return this.#throw(this.#signal.reason);
      const changes = this.#take();
      if (changes.length > 0) {
        return { done: false, value: { revision: this.#source.revision, changes } };
      }
      const { end } = this.#source;
      if (end !== undefined)
        return end.error === undefined ? this.return() : this.#throw(end.error);
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      this.#wake = undefined;
    }
  }

  async return(): Promise<Result<T>> {
    this.#release();
    return over;
  }

  readonly #onAbort = (): void => this.#wake?.();

  #take(): MapChange<T>[] {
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

  #throw(error: unknown): never {
    this.#release();
    throw error;
  }

  #release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#pending.clear();
    this.#signal?.removeEventListener("abort", this.#onAbort);
    this.#onRelease(this);
    this.#wake?.();
  }
}

const over: { readonly done: true; readonly value: undefined } = { done: true, value: undefined };

function secondConsumer(): EngineError {
  return new EngineError(
    "INVALID_REQUEST",
    "a change stream can have only one consumer; call changes() again for each consumer",
  );
}
