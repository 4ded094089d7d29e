import type { EngineClient, KeyRecord, TxnStep, TxnStepResult } from "@d-engine/client";
import { declareCall, isOptions, isText } from "@d-engine/client/internal";
import { isClient } from "@d-engine/coordination/internal";
import { EngineError } from "@d-engine/core";
import { removeAll } from "../remove-all.js";
import { textOf } from "../text-entries.js";

/** A client's hit count in the current window. */
export interface RateLimitHits {
  /** Number of requests in the current window, including this one. */
  readonly totalHits: number;
  /** When the window ends and the count resets. */
  readonly resetTime: Date;
}

/** A store to pass as the `store` option of express-rate-limit. */
export interface RateLimitStore {
  /** Always `false`: all stores with the same prefix share their counts. */
  readonly localKeys: false;
  /** Prefix of this store's keys. */
  readonly prefix: string;
  /** Sets the window length. Called by `rateLimit`. */
  init(options: { readonly windowMs: number }): void;
  /** Returns a client's count without incrementing it, or `undefined` if the client has no hits. */
  get(key: string): Promise<RateLimitHits | undefined>;
  /** Counts a request and returns the client's new count. */
  increment(key: string): Promise<RateLimitHits>;
  /** Subtracts one request from a client's count. */
  decrement(key: string): Promise<void>;
  /** Resets one client's count. */
  resetKey(key: string): Promise<void>;
  /** Resets the counts of all clients. */
  resetAll(): Promise<void>;
}

/** Options for `rateLimitStore`. */
export interface RateLimitStoreOptions {
  /**
   * Key prefix. Give each independent limiter its own prefix.
   * @defaultValue "rate-limit/"
   */
  readonly prefix?: string;
}

const checkRateLimitStore = declareCall("rateLimitStore", {
  client: isClient,
  options: isOptions<RateLimitStoreOptions>({ prefix: isText }),
});

/**
 * Creates a store that counts requests across all processes. Each counted request costs one disk
 * write. The store never closes the client.
 *
 * @example
 * app.use(rateLimit({ windowMs: 60_000, limit: 100, store: rateLimitStore(client) }));
 */
export function rateLimitStore(
  client: EngineClient,
  options: RateLimitStoreOptions = {},
): RateLimitStore {
  checkRateLimitStore({ client, options });
  return new EngineRateLimitStore(client, options.prefix ?? "rate-limit/");
}

/**
 * Each client has two keys that are created together and expire together. The version of the `hits`
 * key counts requests, so an increment is a single write with no prior read. The `end` key holds
 * the reset time, and its version counts decrements.
 */
class EngineRateLimitStore implements RateLimitStore {
  readonly localKeys = false;
  readonly prefix: string;
  readonly #client: EngineClient;
  #windowMs = 60_000;

  constructor(client: EngineClient, prefix: string) {
    this.#client = client;
    this.prefix = prefix;
  }

  init({ windowMs }: { readonly windowMs: number }): void {
    this.#windowMs = windowMs;
  }

  async get(key: string): Promise<RateLimitHits | undefined> {
    const { hits, end } = this.#keysOf(key);
    const counted = await this.#client.range(hits);
    const { entries } = await this.#client.range(end, { revision: counted.revision });
    return hitsOf(counted.entries[0], entries[0]);
  }

  async increment(key: string): Promise<RateLimitHits> {
    const { hits, end } = this.#keysOf(key);
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const endsMs = Date.now() + this.#windowMs;
      const { succeeded, results } = await this.#client
        .txn()
        .if({ key: hits, exists: true }, { key: end, exists: true })
        .then(
          { kind: "put", key: hits, value: "", keepLease: true },
          { kind: "range", keys: hits },
          { kind: "range", keys: end },
        )
        .else(this.#begin(hits, end, endsMs))
        .commit();
      const counted = succeeded && hitsOf(recordOf(results[1]), recordOf(results[2]));
      if (counted) return counted;
      const [begun] = results;
      if (begun?.kind === "txn" && begun.succeeded) {
        return { totalHits: 1, resetTime: new Date(endsMs) };
      }
    }
    // Every attempt found that one of the two keys had just expired.
    const message = `the rate limit window for ${JSON.stringify(key)} expired during each of ${attemptsMax} attempts to count the request`;
    throw new EngineError("RATE_LIMITED", message);
  }

  async decrement(key: string): Promise<void> {
    const { end } = this.#keysOf(key);
    const value = await this.#client.get(end);
    if (value === undefined) return;
    await this.#client
      .txn()
      .if({ key: end, value })
      .then({ kind: "put", key: end, value, keepLease: true })
      .commit();
  }

  async resetKey(key: string): Promise<void> {
    const { hits, end } = this.#keysOf(key);
    await this.#client
      .txn()
      .then({ kind: "delete", keys: hits }, { kind: "delete", keys: end })
      .commit();
  }

  async resetAll(): Promise<void> {
    await removeAll(this.#client, this.prefix);
  }

  #keysOf(key: string): { readonly hits: string; readonly end: string } {
    return { hits: `${this.prefix}hits/${key}`, end: `${this.prefix}end/${key}` };
  }

  /** Starts a new window, or deletes a key that outlived the other so the caller can retry. */
  #begin(hits: string, end: string, endsMs: number): TxnStep {
    const ttlMs = this.#windowMs;
    return {
      kind: "txn",
      if: [
        { key: hits, exists: false },
        { key: end, exists: false },
      ],
      // biome-ignore lint/suspicious/noThenProperty: `then` is the transaction's success branch
      then: [
        { kind: "put", key: hits, value: "", ttlMs },
        { kind: "put", key: end, value: String(endsMs), ttlMs },
      ],
      else: [
        { kind: "delete", keys: hits },
        { kind: "delete", keys: end },
      ],
    };
  }
}

/** Clearing a leftover key takes one attempt, and starting the new window takes another. */
const attemptsMax = 5;

function recordOf(result: TxnStepResult | undefined): KeyRecord | undefined {
  return result?.kind === "range" ? result.entries[0] : undefined;
}

function hitsOf(
  hits: KeyRecord | undefined,
  end: KeyRecord | undefined,
): RateLimitHits | undefined {
  if (hits === undefined || end === undefined) return undefined;
  const takenBack = end.version - 1;
  return {
    totalHits: Math.max(0, hits.version - takenBack),
    resetTime: new Date(Number(textOf(end.value))),
  };
}
