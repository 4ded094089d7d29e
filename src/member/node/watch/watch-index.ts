import { KeyPresence } from "./key-presence.ts";
import { RangeIndex } from "./range-index.ts";
import {
  ListedEvents,
  RangeEvents,
  type RevisionSource,
  SharedEventBatch,
} from "./shared-event-batch.ts";
import type { WatchSpan } from "./watch-span.ts";

/**
 * Indexes watches by key and range. An event costs one key lookup, regardless of the number of
 * watches, plus a range search if there are range watches. For a revision with many events, each
 * range is visited once, not once per event.
 */
export class WatchIndex<T extends { readonly span: WatchSpan }> {
  readonly #all = new Set<T>();
  /** Most keys have a single watch, which is stored without a `Set` to save a few hundred bytes. */
  readonly #byKey = new Map<string, T | Set<T>>();
  readonly #keys = new KeyPresence();
  readonly #ranges = new RangeIndex<T>();

  get size(): number {
    return this.#all.size;
  }

  add(watch: T): void {
    if (this.#all.has(watch)) return;
    this.#all.add(watch);
    const { span } = watch;
    if (span.kind === "range") {
      this.#ranges.add(span.from, span.to, watch);
      return;
    }
    const same = this.#byKey.get(span.key);
    if (same === undefined) {
      this.#byKey.set(span.key, watch);
      this.#keys.add(span.key);
    } else if (same instanceof Set) same.add(watch);
    else this.#byKey.set(span.key, new Set([same, watch]));
  }

  delete(watch: T): void {
    if (!this.#all.delete(watch)) return;
    const { span } = watch;
    if (span.kind === "range") {
      this.#ranges.remove(span.from, span.to, watch);
      return;
    }
    const same = this.#byKey.get(span.key);
    if (same instanceof Set && same.size > 1) {
      same.delete(watch);
    } else {
      this.#byKey.delete(span.key);
      this.#keys.delete(span.key);
    }
  }

  /**
   * Calls `visit` with each watch that may match the revision, and its events. Watches on the same
   * span share those events. If the revision has more than `sliceEvents` events, filtering is
   * deferred, so a visited watch may turn out to match none. The index must not change during the
   * call.
   */
  dispatch(source: RevisionSource, sliceEvents: number, visit: WatchVisitor<T>): void {
    if (source.length === 1) this.#dispatchOne(source, visit);
    else this.#dispatchMany(source, source.length > sliceEvents, visit);
  }

  /** Like `dispatch`, but reuses the batch of a large revision that other watches still hold. */
  dispatchShared(batch: SharedEventBatch, visit: WatchVisitor<T>): void {
    this.#dispatchMany(batch.source, true, visit, batch);
  }

  #dispatchOne(source: RevisionSource, visit: WatchVisitor<T>): void {
    const key = source.key(0);
    // Create the event object only if a watch matches.
    let batch: RangeEvents | undefined;
    const dispatch = (watch: T): void => {
      batch ??= new SharedEventBatch(source, false).all;
      visit(watch, batch);
    };
    const same = this.#watchesOf(key);
    if (same instanceof Set) for (const watch of same) dispatch(watch);
    else if (same !== undefined) dispatch(same);
    if (!this.#ranges.isEmpty) this.#ranges.visit(key, dispatch);
  }

  #dispatchMany(
    source: RevisionSource,
    isLarge: boolean,
    visit: WatchVisitor<T>,
    known?: SharedEventBatch,
  ): void {
    const { length } = source;
    let [first, last] = ["", ""];
    for (let at = 0; at < length; at++) {
      const key = source.key(at);
      if (at === 0 || key < first) first = key;
      if (key > last) last = key;
      // A command changes each key only once, so this is the only event for these watches.
      const same = this.#watchesOf(key);
      if (same === undefined) continue;
      const batch = new SharedEventBatch(new ListedEvents([source.event(at)]), false).all;
      if (same instanceof Set) for (const watch of same) visit(watch, batch);
      else visit(same, batch);
    }
    let whole = known;
    let searches = isLarge ? 0 : searchesMax;
    this.#ranges.visitOverlapping(first, last, (from, to, watches) => {
      if (whole === undefined && searches-- > 0 && !hasKeyIn(source, from, to)) return;
      whole ??= new SharedEventBatch(source, isLarge);
      const batch = from <= first && last < to ? whole.all : new RangeEvents(whole, from, to);
      for (const watch of watches) visit(watch, batch);
    });
  }

  #watchesOf(key: string): T | Set<T> | undefined {
    return this.#byKey.size > 0 && this.#keys.mayHave(key) ? this.#byKey.get(key) : undefined;
  }

  [Symbol.iterator](): IterableIterator<T> {
    return this.#all[Symbol.iterator]();
  }
}

/**
 * How many ranges are searched for a revision's keys before its events are built and sorted. Most
 * revisions of a job queue have keys on both sides of the range that its workers watch, but none in it.
 */
const searchesMax = 4;

function hasKeyIn(source: RevisionSource, from: string, to: string): boolean {
  for (let at = 0; at < source.length; at++) {
    const key = source.key(at);
    if (key >= from && key < to) return true;
  }
  return false;
}

/** Receives a watch and the events of one revision that may match it. */
export type WatchVisitor<T> = (watch: T, batch: RangeEvents) => void;
