import type { EngineError } from "../../../base/errors.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import type { TxnCondition, TxnStep } from "../../../client/api/kv/txn-steps.ts";
import { newOrder } from "../../../jobs/core/sortable.ts";
import { type Cache, type Entry, endOf, type Fact, nameOf, parsedOf, type Read } from "./cache.ts";
import type { Store } from "./reads.ts";

/** A put of text, or of a value that becomes JSON at the commit. `undefined` is a delete. */
export type Write =
  { text?: string; readonly value?: unknown; readonly ttlMs?: number } | undefined;

/** The changes that a draft has made to a set. */
export interface SetChanges {
  growth: number;
  readonly added: Map<string, string>;
}

/** A value that the commit of a draft reads. */
export interface Fetched {
  readonly key: string;
  /** False if the commit's response had no room for the value. */
  isRead: boolean;
  text: string | undefined;
}

/** The circumstances of one attempt to commit a batch. */
export interface Attempt {
  readonly store: Store;
  readonly cache: Cache;
  readonly clock: Clock;
  /** Facts of this round were loaded for this attempt. */
  readonly round: number;
  /** How often the batch has conflicted so far. */
  readonly conflicts: number;
  /** Why the store has refused the operation before. See `Batcher.move`. */
  readonly refusal: EngineError | undefined;
}

const nothing = { entries: [], count: 0, more: false, modRevision: 0, revision: 0, readMs: 0 };

/**
 * One run of a batch of operations against the cache. Operations are synchronous: a read that the
 * cache cannot serve finds nothing and is noted in `missing`. Such a run is discarded, and repeated
 * once everything that it missed has been loaded together.
 */
export class Draft {
  readonly attempt: Attempt;
  readonly missing = new Map<string, Read>();
  readonly used = new Map<string, Fact>();
  readonly writes = new Map<string, Write>();
  readonly sets = new Map<string, SetChanges>();
  readonly deletedRanges: { readonly start: string; readonly end: string }[] = [];
  /** Steps other than puts and deletes. */
  readonly steps: TxnStep[] = [];
  /** Reads that the commit performs after its writes, to fill the cache. */
  readonly prefetches = new Map<string, Read>();
  readonly fetches: Fetched[] = [];
  readonly beforeCommit: (() => void)[] = [];
  readonly afterCommit: (() => void)[] = [];
  /** Called if the store is too full for the commit. */
  readonly whenFull: (() => void)[] = [];
  /** The revision of the commit, once that has succeeded. */
  revision = 0;
  /** The number of changes so far, and the length of the text that they write. */
  changes = 0;
  chars = 0;
  /** Whether jobs were queued, and whether a condition proves that they go behind all others. */
  hasQueued = false;
  isOrderChecked = false;
  readonly #counts = new Map<string, { min: number; max: number }>();
  readonly #spans = new Map<string, { end: string; revision: number }>();
  readonly #newSpaces = new Set<string>();
  readonly #locals = new Map<unknown, unknown>();

  constructor(attempt: Attempt) {
    this.attempt = attempt;
  }

  /** Reads a JSON value. With `isLikelyNew`, an unknown key is not loaded but assumed missing. */
  get<T>(key: string, isLikelyNew = false): T | undefined {
    if (this.writes.has(key)) return this.writes.get(key)?.value as T | undefined;
    return parsedOf<T>(this.#use({ kind: "key", key }, isLikelyNew));
  }

  has(key: string, isLikelyNew = false): boolean {
    if (this.writes.has(key)) return this.writes.get(key) !== undefined;
    return this.#use({ kind: "key", key }, isLikelyNew).entries.length > 0;
  }

  /** Whether `set` has at least `count` keys. Only a change of that answer is a conflict. */
  atLeast(set: string, count: number): boolean {
    const needed = Math.ceil(count) - (this.sets.get(set)?.growth ?? 0);
    if (needed <= 0 || this.#isInNewSpace(set)) return needed <= 0;
    const isEnough = this.#use({ kind: "count", key: set }).count >= needed;
    const limits = this.#counts.get(set) ?? { min: 0, max: Number.MAX_SAFE_INTEGER };
    if (isEnough) limits.min = Math.max(limits.min, needed);
    else limits.max = Math.min(limits.max, needed - 1);
    this.#counts.set(set, limits);
    return isEnough;
  }

  /** The first keys of `set`, without this draft's changes. See {@link requireNoNewKeys}. */
  head(set: string, limit: number): Fact {
    const read = { kind: "head", key: set, limit } as const;
    const fact = this.#use(read);
    const isShort = fact.more && fact.read.kind === "head" && fact.read.limit < limit;
    if (isShort) this.missing.set(nameOf(read), read);
    return fact;
  }

  /** The keys of `head` after this draft's changes, in order. */
  current(head: Fact): readonly Entry[] {
    const changes = this.sets.get(head.read.key);
    if (changes === undefined) return head.entries;
    const entries = head.entries.filter(({ key }) => !this.writes.has(key));
    const last = head.more ? head.entries.at(-1)?.key : undefined;
    for (const [key, text] of changes.added) {
      if (last === undefined || key <= last) entries.push({ key, text });
    }
    return entries.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  /** Makes it a conflict if the set of `head` has gained a key before `end`. */
  requireNoNewKeys({ read, revision }: Fact, end = endOf(read.key)): void {
    const known = this.#spans.get(read.key);
    if (known === undefined || known.end < end) this.#spans.set(read.key, { end, revision });
  }

  /** Has a read that this draft has used loaded again, unless it was loaded for this attempt. */
  refresh(read: Read): void {
    const name = nameOf(read);
    const fact = this.used.get(name);
    if (fact !== undefined && fact.round !== this.attempt.round) this.missing.set(name, read);
  }

  prefetch(read: Read): void {
    this.prefetches.set(nameOf(read), read);
  }

  /** Reads a key as part of the commit, which needs neither the cache nor a condition. */
  readAtCommit(key: string): Fetched {
    const fetched = { key, isRead: this.writes.has(key), text: this.writes.get(key)?.text };
    if (!fetched.isRead) this.fetches.push(fetched);
    return fetched;
  }

  /** Writes `value` as JSON. The cache keeps the object, so it must not be changed afterwards. */
  put(key: string, value: unknown, ttlMs?: number): void {
    this.#write(key, ttlMs === undefined ? { value } : { value, ttlMs });
  }

  putText(key: string, text: string): void {
    this.chars += text.length;
    this.#write(key, { text });
  }

  delete(key: string): void {
    this.#write(key, undefined);
  }

  /** Deletes a range whose keys are never used again, because a large one may outlast the commit. */
  deleteRange(start: string, end: string): void {
    for (const key of this.writes.keys()) if (key >= start && key < end) this.delete(key);
    this.changes += 1;
    this.deletedRanges.push({ start, end });
  }

  /** Adds a key that is known to be missing to a set. */
  insert(set: string, member: string, text: string): void {
    const changes = this.#changesOf(set);
    changes.growth += 1;
    changes.added.set(set + member, text);
    this.putText(set + member, text);
  }

  /** Deletes a key that is known to exist from a set. */
  remove(set: string, member: string): void {
    const changes = this.#changesOf(set);
    changes.growth -= 1;
    changes.added.delete(set + member);
    this.delete(set + member);
  }

  /** Returns a unique key part that sorts after those that this client has seen. */
  newOrder(): string {
    return newOrder(this.attempt.clock, this.attempt.cache.revision);
  }

  /** Allots a key part that was never used, so that keys under `prefixOf(part)` need no reads. */
  newSpace(prefixOf: (part: string) => string): string {
    const part = this.newOrder();
    this.#newSpaces.add(prefixOf(part));
    return part;
  }

  /** Returns state that the operations of this run share, creating it if necessary. */
  local<T>(owner: unknown, create: () => T): T {
    if (!this.#locals.has(owner)) this.#locals.set(owner, create());
    return this.#locals.get(owner) as T;
  }

  /** Drops all changes, and keeps the conditions. */
  discardChanges(): void {
    for (const map of [this.writes, this.sets]) map.clear();
    for (const list of [this.steps, this.deletedRanges, this.beforeCommit, this.afterCommit])
      list.length = 0;
    this.changes = 0;
  }

  /** The conditions under which the run had the same result as one against the store. */
  get conditions(): TxnCondition[] {
    const conditions: TxnCondition[] = [];
    for (const { read, modRevision } of this.used.values()) {
      if (read.kind === "key") conditions.push({ key: read.key, modRevision });
    }
    for (const [prefix, { min, max }] of this.#counts) {
      const key = { prefix };
      if (min > 0) conditions.push({ key, count: { greater: min - 1 } });
      if (max < Number.MAX_SAFE_INTEGER) conditions.push({ key, count: { less: max + 1 } });
    }
    for (const [start, { end, revision }] of this.#spans) {
      conditions.push({ key: { start, end }, modRevision: { less: revision + 1 } });
    }
    return conditions;
  }

  #use(read: Read, isLikelyNew = false): Fact {
    const name = nameOf(read);
    let fact = this.used.get(name);
    if (fact !== undefined) return fact;
    if (this.#isInNewSpace(read.key)) return { read, ...nothing, round: 0 };
    fact = this.attempt.cache.get(name);
    if (fact === undefined && !isLikelyNew) this.missing.set(name, read);
    fact ??= { read, ...nothing, round: 0 };
    this.used.set(name, fact);
    return fact;
  }

  #isInNewSpace(key: string): boolean {
    if (this.#newSpaces.size === 0) return false;
    for (let at = key.indexOf("/"); at >= 0; at = key.indexOf("/", at + 1)) {
      if (this.#newSpaces.has(key.slice(0, at + 1))) return true;
    }
    return false;
  }

  #write(key: string, write: Write): void {
    this.changes += 1;
    this.writes.set(key, write);
  }

  #changesOf(set: string): SetChanges {
    const changes = this.sets.get(set) ?? { growth: 0, added: new Map() };
    this.sets.set(set, changes);
    return changes;
  }
}
