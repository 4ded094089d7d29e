import { KeyPresence } from "./key-presence.js";
import { RangeIndex } from "./range-index.js";
import {
  ListedEvents,
  type RevisionSource,
  SharedEventBatch,
  ToldEvents,
} from "./shared-event-batch.js";
import type { WatchSpan } from "./watch-span.js";

/**
 * Watches by what they watch. An event costs one look-up of its key, whatever the number of watches
 * of other keys, and a search of the ranges where there are any. Of a revision with many events each
 * range is looked at once, and not for each of them.
 */
export class WatchIndex<T extends { readonly span: WatchSpan }> {
  readonly #all = new Set<T>();
  /** A single watch of a key, as most are, is held as itself, which saves some hundred bytes. */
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
   * Calls back with each watch in whose keys events of a revision may lie, and with those. All watches of
   * one span are given the same. With more than `sliceEvents` of them it is not known yet whether
   * there are any. The index must not change meanwhile.
   */
  tell(source: RevisionSource, sliceEvents: number, visit: ToldVisitor<T>): void {
    if (source.length === 1) this.#tellOne(source, visit);
    else this.#tellMany(source, source.length > sliceEvents, visit);
  }

  /** The same for a large revision that others were told. */
  tellAgain(told: SharedEventBatch, visit: ToldVisitor<T>): void {
    this.#tellMany(told.source, true, visit, told);
  }

  #tellOne(source: RevisionSource, visit: ToldVisitor<T>): void {
    const key = source.key(0);
    // Only what somebody watches is made into an object.
    let told: ToldEvents | undefined;
    const tell = (watch: T): void => {
      told ??= new SharedEventBatch(source, false).all;
      visit(watch, told);
    };
    const same = this.#watchesOf(key);
    if (same instanceof Set) for (const watch of same) tell(watch);
    else if (same !== undefined) tell(same);
    if (!this.#ranges.isEmpty) this.#ranges.visit(key, tell);
  }

  #tellMany(
    source: RevisionSource,
    isLarge: boolean,
    visit: ToldVisitor<T>,
    known?: SharedEventBatch,
  ): void {
    const { length } = source;
    let [first, last] = ["", ""];
    for (let at = 0; at < length; at++) {
      const key = source.key(at);
      if (at === 0 || key < first) first = key;
      if (key > last) last = key;
      // A command changes a key once, so this is all that its watches are told.
      const same = this.#watchesOf(key);
      if (same === undefined) continue;
      const told = new SharedEventBatch(new ListedEvents([source.event(at)]), false).all;
      if (same instanceof Set) for (const watch of same) visit(watch, told);
      else visit(same, told);
    }
    let whole = known;
    this.#ranges.visitOverlapping(first, last, (from, to, watches) => {
      whole ??= new SharedEventBatch(source, isLarge);
      const told = from <= first && last < to ? whole.all : new ToldEvents(whole, from, to);
      for (const watch of watches) visit(watch, told);
    });
  }

  #watchesOf(key: string): T | Set<T> | undefined {
    return this.#keys.mayHave(key) ? this.#byKey.get(key) : undefined;
  }

  [Symbol.iterator](): IterableIterator<T> {
    return this.#all[Symbol.iterator]();
  }
}

/** Takes a watch, and events of one revision that it may want. */
export type ToldVisitor<T> = (watch: T, told: ToldEvents) => void;
