import { EngineError } from "../../base/errors.ts";
import { checkOf, isOptions, isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { shownArgument } from "../../client/api/arguments/shown-argument.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { configures, waits, withClient } from "../../coordination/promised/with-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { Entries } from "../entries.ts";
import { claimPrefix } from "../prefix-claims.ts";
import { followEntries } from "./follow-entries.ts";

type ChangeListener = (event: "update" | "remove", key: string) => unknown;

/** A driver to pass as the `driver` option of unstorage's `createStorage`. */
export interface UnstorageDriver {
  /** Always "d-engine". */
  readonly name: string;
  /** Declares that the driver supports TTLs natively. */
  readonly flags: { readonly ttl: true };
  /** The options passed to `unstorageDriver`. */
  readonly options: UnstorageDriverOptions;
  /** Returns the client passed to `unstorageDriver`. */
  getInstance(): EngineClient;
  /** Returns whether the item exists. */
  hasItem(key: string): Promise<boolean>;
  /** Returns the serialized item, or `null` if it does not exist. */
  getItem(key: string): Promise<string | null>;
  /** Sets an item. If `ttl` is given, the item expires after that many seconds. */
  setItem(key: string, value: string, options?: { readonly ttl?: number }): Promise<void>;
  /** Removes an item if it exists. */
  removeItem(key: string): Promise<void>;
  /** Returns all keys that start with `base`. */
  getKeys(base?: string): Promise<string[]>;
  /** Removes all items whose keys start with `base`. */
  clear(base?: string): Promise<void>;
  /** Calls `listener` for each change by any process. Resolves to a function to stop watching. */
  watch(listener: ChangeListener): Promise<() => void>;
  /** Stops all watches. The client stays open. */
  dispose(): void;
}

/** Options for `unstorageDriver`. */
export interface UnstorageDriverOptions {
  /**
   * Key prefix.
   * @defaultValue "unstorage/"
   */
  readonly prefix?: string;
  /**
   * Default TTL of items, in seconds. `setItem` can override it.
   * @defaultValue no expiry
   */
  readonly ttl?: number;
}

const checkUnstorageDriver = declareCall("unstorageDriver", {
  client: isClient,
  options: isOptions<UnstorageDriverOptions>({
    prefix: isText,
    ttl: checkOf("a number of seconds, or 0 for no expiry", (ttl) => {
      return typeof ttl === "number" && !(ttl < 0);
    }),
  }),
});

/**
 * Creates an unstorage driver whose items all processes can read and watch. The driver never closes
 * the client.
 *
 * @example
 * import { createStorage } from "unstorage";
 *
 * const storage = createStorage({ driver: unstorageDriver(client) });
 * await storage.watch((event, key) => console.log(event, key));
 */
export function unstorageDriver(
  client: EngineClient | PromiseLike<EngineClient>,
  options: UnstorageDriverOptions = {},
): UnstorageDriver {
  checkUnstorageDriver({ client, options });
  return withClient(client, (given) => newDriver(given, options), {
    getInstance() {
      const message =
        "getInstance: the engine has not started; await the promise of the client first";
      throw new EngineError("INVALID_REQUEST", message);
    },
    hasItem: waits(),
    getItem: waits(),
    setItem: waits(),
    removeItem: waits(),
    getKeys: waits(),
    clear: waits(),
    watch: waits(),
    dispose: configures,
  });
}

function newDriver(client: EngineClient, options: UnstorageDriverOptions): UnstorageDriver {
  const prefix = options?.prefix ?? "unstorage/";
  const entries = new Entries(client, claimPrefix(client, prefix, "unstorageDriver"));
  const watches = new Set<AbortController>();
  // unstorage calls these functions unbound, so they must not use `this`.
  return {
    name: "d-engine",
    flags: { ttl: true },
    options,
    getInstance: () => client,
    hasItem: (key) => entries.has(key),
    getItem: async (key) => (await entries.get(key)) ?? null,
    async setItem(key, value, given) {
      const { ttl = options?.ttl } = given ?? {};
      await entries.set(key, value, endOf(ttl));
    },
    removeItem: async (key) => void (await entries.delete(key)),
    async getKeys(base) {
      const keys: string[] = [];
      for await (const [key] of entries.list(base, true)) keys.push(key);
      return keys;
    },
    clear: (base) => entries.clear(base),
    async watch(listener) {
      const stop = new AbortController();
      const { signal } = stop;
      watches.add(stop);
      try {
        await followEntries({ client, entries, listener, signal });
      } catch (error) {
        watches.delete(stop);
        // `dispose` may end a watch that is not ready yet.
        if (!signal.aborted) throw error;
      }
      return () => {
        watches.delete(stop);
        stop.abort();
      };
    },
    dispose() {
      for (const stop of watches) stop.abort();
      watches.clear();
    },
  };
}

/** Returns when an item expires. Like unstorage's Redis driver, accepts a number as text. */
function endOf(ttl: unknown): number {
  const seconds = Number(ttl || 0);
  if (Number.isNaN(seconds)) {
    const message = `setItem: ttl must be a number of seconds, got ${shownArgument(ttl)}`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  return seconds === 0 ? Number.POSITIVE_INFINITY : Date.now() + seconds * 1000;
}
