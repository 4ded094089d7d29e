import { EventEmitter } from "node:events";
import type { EngineClient } from "@d-engine/client";
import { declareCall, isOptions, isText } from "@d-engine/client/internal";
import { isClient } from "@d-engine/coordination/internal";
import { EngineError } from "@d-engine/core";
import { removeAll } from "../remove-all.js";
import { textEntries, textOf } from "../text-entries.js";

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
  /** Sets a key. If `ttl` is given, the key expires after that many milliseconds. */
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
 * const cache = new Keyv({ store: keyvStore(client) });
 * await cache.set("user/7", { name: "Anna" }, 60_000);
 */
export function keyvStore(client: EngineClient, options: KeyvStoreOptions = {}): KeyvStore {
  checkKeyvStore({ client, options });
  return new EngineKeyvStore(client, options.prefix ?? "keyv/");
}

/** All methods must be declared `async`: that is how Keyv 6 tells a store from a `Map`. */
class EngineKeyvStore extends EventEmitter implements KeyvStore {
  readonly opts = { dialect: "etcd", url: "" } as const;
  /**
   * Must not exist until Keyv 5 sets it. Keyv 5 always prefixes keys with the namespace, but Keyv 6
   * does so only for stores without this property.
   */
  declare namespace?: string | undefined;
  readonly #client: EngineClient;
  readonly #prefix: string;

  constructor(client: EngineClient, prefix: string) {
    super();
    this.#client = client;
    this.#prefix = prefix;
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    return (await this.#client.getString(this.#prefix + key)) as Value | undefined;
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    const values = await this.#client.getMulti(keys.map((key) => this.#prefix + key));
    return values.map((value) => (value && textOf(value)) as Value | undefined);
  }

  async has(key: string): Promise<boolean> {
    const { count } = await this.#client.range(this.#prefix + key, { countOnly: true });
    return count > 0;
  }

  async set(key: string, value: unknown, ttl?: number): Promise<boolean> {
    if (typeof value !== "string") {
      const message = `expected a string from Keyv, got ${typeof value}; keep Keyv's serialization enabled`;
      throw new EngineError("INVALID_REQUEST", message);
    }
    const ends = ttl !== undefined && Number.isFinite(ttl);
    const options = ends ? { ttlMs: Math.max(1, Math.ceil(ttl)) } : {};
    await this.#client.put(this.#prefix + key, value, options);
    return true;
  }

  async delete(key: string): Promise<boolean> {
    return await this.#client.delete(this.#prefix + key);
  }

  async clear(): Promise<void> {
    await removeAll(this.#client, this.#prefix + prefixOf(this.namespace));
  }

  async *iterator(namespace?: string): AsyncGenerator<readonly [string, string], undefined> {
    yield* textEntries(this.#client, this.#prefix, prefixOf(namespace));
  }
}

function prefixOf(namespace: string | undefined): string {
  return namespace ? `${namespace}:` : "";
}
