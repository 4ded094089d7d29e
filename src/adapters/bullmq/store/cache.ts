import { textOf } from "../../../base/text.ts";
import type { KeySelection } from "../../../client/api/key-selection.ts";
import type { KeyRange, RangeShape } from "../../../client/api/kv/range.ts";

/** A key and its value, as text. */
export interface Entry {
  readonly key: string;
  readonly text: string;
}

/** One key, the number of keys in a set, or the first keys of a set. A set is a key prefix. */
export type Read =
  | { readonly kind: "key" | "count"; readonly key: string }
  | { readonly kind: "head"; readonly key: string; readonly limit: number };

/** The result of a read. It may be out of date, so a commit must check what depends on it. */
export interface Fact {
  readonly read: Read;
  readonly entries: readonly Entry[];
  readonly count: number;
  readonly more: boolean;
  /** The revision of the first entry's last change, or 0 without entries. */
  readonly modRevision: number;
  /** The revision of the store and the monotonic time at which the fact was true. */
  readonly revision: number;
  readonly readMs: number;
  /** The round in which the fact was loaded; 0 if it came from a commit. */
  readonly round: number;
  /** The first entry's value, parsed on demand. */
  parsed?: unknown;
}

const generationMax = { entries: 8_192, chars: 8 * 1024 * 1024 };

export function entriesOf({ entries }: Pick<KeyRange, "entries">): Entry[] {
  return entries.map(({ key, value }) => ({ key: textOf(key), text: textOf(value) }));
}

/** Returns the JSON value of a key that was read, if the key exists. */
export function parsedOf<T>(fact: Fact): T | undefined {
  const [entry] = fact.entries;
  if (entry !== undefined) fact.parsed ??= JSON.parse(entry.text);
  return fact.parsed as T | undefined;
}

/** Returns the first key after all keys that start with `prefix`, which must be ASCII. */
export function endOf(prefix: string): string {
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}

export function rangeOf(read: Read): { keys: KeySelection; shape: RangeShape } {
  if (read.kind === "key") return { keys: read.key, shape: {} };
  const shape = read.kind === "head" ? { limit: read.limit } : { countOnly: true };
  return { keys: { prefix: read.key }, shape };
}

/** Identifies a read in maps. Heads of different lengths share a name. */
export function nameOf({ kind, key }: Pick<Read, "kind" | "key">): string {
  return kind === "key" ? key : kind + key;
}

/** What one client last saw of the store. Keeps two generations and drops the older when full. */
export class Cache {
  /** The newest revision that was seen, and when the store last responded. */
  revision = 0;
  contactMs = Number.NEGATIVE_INFINITY;
  #young = new Map<string, unknown>();
  #old = new Map<string, unknown>();
  #chars = 0;

  get(name: string): Fact | undefined {
    return this.#find(name) as Fact | undefined;
  }

  set(fact: Fact): void {
    this.#young.set(nameOf(fact.read), fact);
    this.#chars += fact.entries[0]?.text.length ?? 0;
  }

  /** Stores what a commit has written to a key. Without `write`, it has deleted the key. */
  setWritten(
    key: string,
    write: { readonly text?: string; readonly value?: unknown } | undefined,
    revision: number,
    readMs: number,
  ): void {
    const entries = write === undefined ? [] : [{ key, text: write.text ?? "" }];
    const count = entries.length;
    const read = { kind: "key", key } as const;
    const [modRevision, parsed] = [count * revision, write?.value];
    this.set({
      read,
      entries,
      count,
      more: false,
      modRevision,
      revision,
      readMs,
      round: 0,
      parsed,
    });
  }

  /** Stores the result of a read. */
  learn(read: Read, range: KeyRange, readMs: number, round: number): void {
    const { count, more, revision } = range;
    const modRevision = range.entries[0]?.modRevision ?? 0;
    const entries = entriesOf(range);
    this.set({ read, entries, count, more, modRevision, revision, readMs, round });
    this.noteContact(revision, readMs);
  }

  noteContact(revision: number, nowMs: number): void {
    this.revision = Math.max(this.revision, revision);
    this.contactMs = nowMs;
  }

  forget(name: string): void {
    this.#young.delete(name);
    this.#old.delete(name);
  }

  /** Returns state of this client that may be dropped at any time, creating it if necessary. */
  memo<T extends object>(name: string, create: () => T): T {
    const memo = (this.#find(`memo${name}`) as T | undefined) ?? create();
    this.#young.set(`memo${name}`, memo);
    return memo;
  }

  /** Enforces the size limit. Called between batches, so that a batch keeps what it has loaded. */
  shrink(): void {
    if (this.#young.size < generationMax.entries && this.#chars < generationMax.chars) return;
    this.#old = this.#young;
    this.#young = new Map();
    this.#chars = 0;
  }

  #find(name: string): unknown {
    const young = this.#young.get(name);
    if (young !== undefined) return young;
    const old = this.#old.get(name);
    if (old !== undefined) this.#young.set(name, old);
    return old;
  }
}
