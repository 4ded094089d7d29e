import { EventEmitter } from "node:events";
import { EngineError, isEngineError } from "../../base/errors.ts";
import { isOptions, isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { streams, waits, withClient } from "../../coordination/promised/with-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { Entries } from "../entries.ts";
import { claimPrefix, type PrefixClaim } from "../prefix-claims.ts";
import { warn } from "../warn.ts";
import { UnprefixedEntries } from "./unprefixed-entries.ts";

/** A store to pass as the `store` option of Keyv. */
export interface KeyvStore extends EventEmitter {
  /** Identifies the store as etcd, because Keyv 5 only iterates over dialects that it knows. */
  readonly opts: { readonly dialect: "etcd"; readonly url: string };
  /** The namespace, set by Keyv. */
  namespace?: string | undefined;
  /** Returns the serialized value, or `undefined` if the key does not exist. */
  get<Value>(key: string): Promise<Value | undefined>;
  /** Returns the serialized values of several keys, all read at the same revision. */
  getMany<Value>(keys: string[]): Promise<(Value | undefined)[]>;
  /** Returns whether the key exists. */
  has(key: string): Promise<boolean>;
  /**
   * Sets a key. If `ttl` is given, the key expires after that many milliseconds.
   *
   * @throws EngineError `INVALID_REQUEST` if the value is too large, or `DISK_FULL` if the store is
   *   full. The key's old value is then deleted, so that the next read is a miss.
   */
  set(key: string, value: unknown, ttl?: number): Promise<boolean>;
  /** Deletes a key and resolves to whether it existed. */
  delete(key: string): Promise<boolean>;
  /** Deletes all keys in the namespace, or all of the store's keys if it has no namespace. */
  clear(): Promise<void>;
  /** Iterates over keys and serialized values, optionally limited to one namespace. */
  iterator(namespace?: string): AsyncGenerator<readonly [string, string], undefined>;
}

/** Options for `keyvStore`. */
export interface KeyvStoreOptions {
  /**
   * Key prefix.
   * @defaultValue "keyv/"
   */
  readonly prefix?: string;
}

const checkKeyvStore = declareCall("keyvStore", {
  client: isClient,
  options: isOptions<KeyvStoreOptions>({ prefix: isText }),
});

/**
 * Creates a store for Keyv 5 or 6 whose entries are shared by all processes. Give each Keyv
 * instance its own store. The store never closes the client.
 *
 * @example
 * import Keyv from "keyv";
 *
 * const cache = new Keyv({ store: keyvStore(client) });
 * await cache.set("user/7", { name: "Anna" }, 60_000);
 */
export function keyvStore(
  client: EngineClient | PromiseLike<EngineClient>,
  options: KeyvStoreOptions = {},
): KeyvStore {
  checkKeyvStore({ client, options });
  const prefix = options?.prefix ?? "keyv/";
  const create = (given: EngineClient) => new EngineKeyvStore(given, prefix);
  return withClient<Omit<KeyvStore, keyof EventEmitter>>(client, create, {
    namespace: "write",
    get: waits(),
    getMany: waits(),
    has: waits(),
    set: waits(),
    delete: waits(),
    clear: waits(),
    iterator: streams(),
  }) as KeyvStore;
}

/**
 * All methods must be declared `async`: that is how Keyv 6 tells a store from a `Map`. Keyv 6 adds
 * its namespace to each key and never sets `namespace`, as long as the store lacks one of `hasMany`,
 * `setMany` and `deleteMany`. Adding them all would change the stored keys.
 */
class EngineKeyvStore extends EventEmitter implements KeyvStore {
  readonly opts = { dialect: "etcd", url: "" } as const;
  readonly #client: EngineClient;
  readonly #claim: PrefixClaim;
  readonly #unprefixed: UnprefixedEntries;
  /** Every namespace that the store has had, since an earlier Keyv may still be using it. */
  readonly #namespaces = new Map<string, Entries>();
  readonly #whole: Entries;
  /** The latest `set` of each key, while it is in flight. */
  readonly #latestSets = new Map<string, Promise<void>>();
  #namespace: string | undefined;

  constructor(client: EngineClient, prefix: string) {
    super();
    this.#client = client;
    this.#claim = claimPrefix(client, prefix, "keyvStore");
    this.#unprefixed = new UnprefixedEntries(client, this.#claim);
    this.#whole = new Entries(client, this.#claim);
  }

  get namespace(): string | undefined {
    return this.#namespace;
  }

  set namespace(namespace: string | undefined) {
    if (this.#namespace && this.#namespace !== namespace) {
      const [before, after] = [this.#namespace, namespace].map((name) => JSON.stringify(name));
      warn(
        `the namespace of a keyvStore changed from ${before} to ${after}, and clear() now ` +
          "applies only to the latter; give each Keyv its own store",
      );
    }
    this.#namespace = namespace;
    if (!namespace) return;
    const scope = `${namespace}:`;
    const claim = claimPrefix(this.#client, this.#claim.prefix + scope, "keyvStore", this.#claim);
    this.#namespaces.set(namespace, new Entries(this.#client, claim, scope));
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    const entries = this.#entriesOf(key);
    if (entries.isInScope(key)) return (await entries.get(key)) as Value | undefined;
    return (await this.#unprefixed.get(entries, key)) as Value | undefined;
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    const entries = this.#current();
    if (keys.every((key) => entries.isInScope(key))) {
      return (await entries.getMany(keys)) as (Value | undefined)[];
    }
    return await Promise.all(keys.map((key) => this.get<Value>(key)));
  }

  /** Keyv 5 checks the expiry time in the value for `get`, but leaves `has` to the store. */
  async has(key: string): Promise<boolean> {
    const text = await this.get<string>(key);
    return text !== undefined && Date.now() < expiresOf(text);
  }

  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    if (typeof value !== "string") {
      const message = `expected a string from Keyv, got ${typeof value}; keep Keyv's serialization enabled`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    // Keyv still returns a value in the millisecond in which it expires.
    const endsMs = Number.isFinite(ttl) ? Date.now() + Number(ttl) + 1 : Number.POSITIVE_INFINITY;
    const entries = this.#entriesOf(key);
    const write = entries.isInScope(key)
      ? entries.set(key, value, endsMs)
      : this.#unprefixed.set(entries, key, value, endsMs);
    this.#latestSets.set(key, write);
    try {
      await write;
      return true;
    } catch (error) {
      // Keyv does not pass the error to its caller, who would keep reading the old value.
      // After a later `set`, the delete would remove that call's value instead.
      if (refusesValue(error) && this.#latestSets.get(key) === write) await this.#forget(key);
      throw error;
    } finally {
      if (this.#latestSets.get(key) === write) this.#latestSets.delete(key);
    }
  }

  async delete(key: string): Promise<boolean> {
    const entries = this.#entriesOf(key);
    if (entries.isInScope(key)) return await entries.delete(key);
    return await this.#unprefixed.delete(entries, key);
  }

  async clear(): Promise<void> {
    const entries = this.#current();
    await this.#unprefixed.hideOld(entries);
    await entries.clear();
  }

  async *iterator(namespace?: string): AsyncGenerator<readonly [string, string], undefined> {
    const entries = namespace ? this.#namespaces.get(namespace) : undefined;
    yield* entries?.list() ?? this.#whole.list(namespace ? `${namespace}:` : "");
  }

  async #forget(key: string): Promise<void> {
    try {
      await this.delete(key);
    } catch (error) {
      warn(
        "a Keyv entry may keep its old value, because both its set and its delete failed",
        error,
      );
    }
  }

  #current(): Entries {
    const entries = this.#namespace ? this.#namespaces.get(this.#namespace) : undefined;
    if (entries === undefined) this.#unprefixed.giveUpOldKeys();
    return entries ?? this.#whole;
  }

  #entriesOf(key: string): Entries {
    const current = this.#current();
    if (current.isInScope(key)) return current;
    return [...this.#namespaces.values()].find((entries) => entries.isInScope(key)) ?? current;
  }
}

/** Whether the store has refused the value itself, and would still accept a delete. */
function refusesValue(error: unknown): boolean {
  return isEngineError(error, "INVALID_REQUEST") || isEngineError(error, "DISK_FULL");
}

/** Keyv's own serializer writes the expiry time last, so the value need not be parsed. */
function expiresOf(text: string): number {
  const [, expires] = /[{,]"expires":(-?\d[\d.e+-]*)\}$/.exec(text.slice(-50)) ?? [];
  return Number(expires ?? Number.POSITIVE_INFINITY);
}
