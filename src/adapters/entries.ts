import { isUtf8 } from "node:buffer";
import { isEngineError } from "../base/errors.ts";
import { textOf } from "../base/text.ts";
import type { Bytes } from "../client/api/client-types.ts";
import type { EngineClient } from "../client/api/engine-client.ts";
import type { TxnStep } from "../client/api/kv/txn-steps.ts";
import type { KeyRecord } from "../client/api/watch-types.ts";
import { hashedKey, hashedPrefix, isLong, isNested, keyOf } from "./entry-keys.ts";
import { expiryAt } from "./expiry.ts";
import type { PrefixClaim } from "./prefix-claims.ts";
import { removeAll } from "./remove-all.ts";

export type Entry = readonly [name: string, text: string];

/** Keys per page. */
const pageKeys = 500;

/**
 * The named texts of one store, which expire by the wall clock. A value is the text itself. If the
 * name is hashed, the value starts with a line that holds the name as JSON, so it can be listed.
 */
export class Entries {
  readonly #client: EngineClient;
  readonly #claim: PrefixClaim;
  /** The end of the prefix that names normally repeat: a Keyv namespace and its colon. */
  readonly #scope: string;

  constructor(client: EngineClient, claim: PrefixClaim, scope = "") {
    this.#client = client;
    this.#claim = claim;
    this.#scope = scope;
  }

  get prefix(): string {
    return this.#claim.prefix;
  }

  keyOf(name: string): Bytes {
    if (!this.isInScope(name)) return hashedKey(this.#claim.prefix, name);
    const key = keyOf(this.#claim, String(name).slice(this.#scope.length));
    // Hash the whole name, or it would collide with the same name without the scope.
    return typeof key === "string" ? key : hashedKey(this.#claim.prefix, name);
  }

  /**
   * Like `keyOf`, but keeps using a long plain key that 0.2.0 stored under a raised key limit. Returns
   * a promise only if it must read. A write must await nothing else, or a later call could pass it.
   */
  locate(name: string): Bytes | Promise<Bytes> {
    const key = this.keyOf(name);
    if (typeof key === "string" || !this.isInScope(name)) return key;
    const plain = this.prefix + String(name).slice(this.#scope.length);
    if (!isLong(plain) || isNested(this.#claim, plain)) return key;
    return this.#exists(plain).then(
      (exists) => (exists ? plain : key),
      (error: unknown) => {
        if (isEngineError(error, "INVALID_REQUEST")) return key;
        throw error;
      },
    );
  }

  isInScope(name: string): boolean {
    return String(name).startsWith(this.#scope);
  }

  async get(name: string): Promise<string | undefined> {
    const located = this.locate(name);
    const key = located instanceof Promise ? await located : located;
    return textIn(key, await this.#client.get(key));
  }

  /** Reads all names at one revision. */
  async getMany(names: readonly string[]): Promise<(string | undefined)[]> {
    const keys = await Promise.all(names.map((name) => this.locate(name)));
    const values = await this.#client.getMulti(keys);
    return keys.map((key, at) => textIn(key, values[at]));
  }

  async has(name: string): Promise<boolean> {
    return await this.#exists(await this.locate(name));
  }

  /**
   * Stores `text` until `endsMs`, a `Date.now()` timestamp or `Infinity`. The steps in `also` are
   * applied in the same write.
   */
  async set(name: string, text: string, endsMs: number, ...also: TxnStep[]): Promise<void> {
    const located = this.locate(name);
    const key = located instanceof Promise ? await located : located;
    const value = storedValue(key, name, text);
    const expiry = expiryAt(endsMs);
    if (also.length === 0) await this.#client.put(key, value, expiry);
    else {
      await this.#client
        .txn()
        .then({ kind: "put", key, value, ...expiry }, ...also)
        .commit();
    }
  }

  /** Like `set`, but does nothing unless the entry still holds `expected`. */
  async replace(name: string, expected: string, text: string, endsMs: number): Promise<void> {
    const located = this.locate(name);
    const key = located instanceof Promise ? await located : located;
    await this.#client
      .txn()
      .if({ key, value: storedValue(key, name, expected) })
      .then({ kind: "put", key, value: storedValue(key, name, text), ...expiryAt(endsMs) })
      .commit();
  }

  /** Resolves to whether the entry existed. */
  async delete(name: string): Promise<boolean> {
    const located = this.locate(name);
    const key = located instanceof Promise ? await located : located;
    return await this.#client.delete(key);
  }

  /** Yields the entries whose names start with `base`. With `namesOnly`, texts may be empty. */
  async *list(base = "", namesOnly = false): AsyncGenerator<Entry, undefined> {
    const prefix = this.#claim.prefix + base.slice(this.#scope.length);
    for await (const { key, value } of this.#records(prefix, namesOnly)) {
      const name = this.#plainNameOf(key);
      if (name?.startsWith(base)) yield [name, textOf(value)];
    }
    yield* this.#listHashed(base);
  }

  /** Deletes the entries whose names start with `base`. */
  async clear(base = ""): Promise<void> {
    const { prefix, nested } = this.#claim;
    await removeAll(this.#client, prefix + base, { except: nested });
    if (base === "") return;
    for await (const [name] of this.#listHashed(base)) await this.delete(name);
  }

  /** Returns the name that `key` has, or had at `revision`. `undefined` if it is not in this store. */
  async nameAt(key: Uint8Array, revision?: number): Promise<string | undefined> {
    const hashed = hashedPrefix(this.#claim.prefix);
    if (Buffer.compare(key.subarray(0, hashed.length), hashed) !== 0) return this.#plainNameOf(key);
    const { entries } = await this.#client.range(key, revision === undefined ? {} : { revision });
    return entries[0] && hashedEntry(entries[0].value)[0];
  }

  /** Yields the names of the entries whose last write has a revision in the given range. */
  async *namesWritten(range: { after: number; upTo: number }): AsyncGenerator<string, undefined> {
    // A fixed revision could leave the history during the listing.
    const options = { limit: pageKeys, keysOnly: true, sameRevision: false };
    for await (const { entries } of this.#client.pages({ prefix: this.prefix }, options)) {
      for (const { key, modRevision } of entries) {
        if (modRevision <= range.after || modRevision > range.upTo) continue;
        const name = await this.nameAt(key);
        if (name !== undefined) yield name;
      }
    }
  }

  async #exists(key: Bytes): Promise<boolean> {
    return (await this.#client.range(key, { countOnly: true })).count > 0;
  }

  #plainNameOf(key: Uint8Array): string | undefined {
    const text = textOf(key);
    if (!isUtf8(key) || isNested(this.#claim, text)) return undefined;
    return this.#scope + text.slice(this.#claim.prefix.length);
  }

  async *#listHashed(base: string): AsyncGenerator<Entry, undefined> {
    for await (const { value } of this.#records(hashedPrefix(this.#claim.prefix), false)) {
      const entry = hashedEntry(value);
      if (entry[0].startsWith(base)) yield entry;
    }
  }

  async *#records(prefix: Bytes, keysOnly: boolean): AsyncGenerator<KeyRecord, undefined> {
    for await (const { entries } of this.#client.pages({ prefix }, { limit: pageKeys, keysOnly })) {
      yield* entries;
    }
  }
}

function storedValue(key: Bytes, name: string, text: string): string {
  return typeof key === "string" ? text : `${JSON.stringify(String(name))}\n${text}`;
}

function textIn(key: Bytes, value: Uint8Array | undefined): string | undefined {
  if (value === undefined) return undefined;
  return typeof key === "string" ? textOf(value) : hashedEntry(value)[1];
}

function hashedEntry(value: Uint8Array): Entry {
  const text = textOf(value);
  const end = text.indexOf("\n");
  return [JSON.parse(text.slice(0, end)) as string, text.slice(end + 1)];
}
