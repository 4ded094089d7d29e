import type { EngineClient } from "@d-engine/client";
import { declareCall, isNumber, isOptions, isText } from "@d-engine/client/internal";
import { isClient } from "@d-engine/coordination/internal";
import { isEngineError } from "@d-engine/core";
import { removeAll } from "../remove-all.js";
import { textEntries, textOf } from "../text-entries.js";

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
  options: isOptions<UnstorageDriverOptions>({ prefix: isText, ttl: isNumber }),
});

/**
 * Creates an unstorage driver whose items all processes can read and watch. The driver never closes
 * the client.
 *
 * @example
 * const storage = createStorage({ driver: unstorageDriver(client) });
 * await storage.watch((event, key) => console.log(event, key));
 */
export function unstorageDriver(
  client: EngineClient,
  options: UnstorageDriverOptions = {},
): UnstorageDriver {
  checkUnstorageDriver({ client, options });
  const { prefix = "unstorage/", ttl: ttlDefault } = options;
  const watches = new Set<AbortController>();
  // unstorage calls these functions unbound, so they must not use `this`.
  return {
    name: "d-engine",
    flags: { ttl: true },
    options,
    getInstance: () => client,
    async hasItem(key) {
      const { count } = await client.range(prefix + key, { countOnly: true });
      return count > 0;
    },
    getItem: async (key) => (await client.getString(prefix + key)) ?? null,
    async setItem(key, value, { ttl = ttlDefault } = {}) {
      const ends = ttl ? { ttlMs: Math.max(1, Math.round(ttl * 1000)) } : {};
      await client.put(prefix + key, value, ends);
    },
    removeItem: async (key) => void (await client.delete(prefix + key)),
    async getKeys(base) {
      const keys: string[] = [];
      for await (const [key] of textEntries(client, prefix, base, true)) keys.push(key);
      return keys;
    },
    clear: (base = "") => removeAll(client, prefix + base),
    async watch(listener) {
      const stop = new AbortController();
      await follow(client, prefix, listener, stop.signal);
      watches.add(stop);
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

/** Resolves once the watch is established, so that no later change is missed. */
async function follow(
  client: EngineClient,
  prefix: string,
  listener: ChangeListener,
  signal: AbortSignal,
): Promise<void> {
  const watch = client.watch({ prefix }, { signal });
  await watch.ready();
  const deliver = async (): Promise<void> => {
    for await (const { events } of watch) {
      for (const event of events) {
        const isPut = event.kind === "put";
        const key = textOf(isPut ? event.record.key : event.key).slice(prefix.length);
        try {
          listener(isPut ? "update" : "remove", key);
        } catch (error) {
          // One failing listener call must not drop the remaining events.
          warn("an unstorage watch listener threw", error);
        }
      }
    }
  };
  deliver().catch((error: unknown) => {
    if (signal.aborted || isEngineError(error, "CLOSED")) return;
    // unstorage has no way to report a failed watch, so emit a warning.
    warn("an unstorage watch failed and will report no more changes", error);
  });
}

function warn(what: string, error: unknown): void {
  const reason = error instanceof Error ? error.message : String(error);
  process.emitWarning(`${what}: ${reason}`, "EngineWarning");
}
