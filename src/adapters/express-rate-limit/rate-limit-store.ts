import { EngineError } from "../../base/errors.ts";
import { isOptions, isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import { shownArgument } from "../../client/api/arguments/shown-argument.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { TxnStep, TxnStepResult } from "../../client/api/kv/txn-steps.ts";
import type { KeyRecord } from "../../client/api/watch-types.ts";
import { configures, waits, withClient } from "../../coordination/promised/with-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { ttlOf } from "../expiry.ts";
import { deletesOf, endsMsOf, WindowKeySpace, type WindowKeys } from "../window-keys.ts";
import { limiterPrefix } from "./limiter-prefix.ts";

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
   * Key prefix. Give each independent limiter its own prefix. Limiters to which you give the same
   * prefix and `windowMs` share their counts. Any other reuse of a prefix causes a warning.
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
 * import { rateLimit } from "express-rate-limit";
 *
 * app.use(rateLimit({ windowMs: 60_000, limit: 100, store: rateLimitStore(client) }));
 */
export function rateLimitStore(
  client: EngineClient | PromiseLike<EngineClient>,
  options: RateLimitStoreOptions = {},
): RateLimitStore {
  checkRateLimitStore({ client, options });
  const prefix = options?.prefix ?? undefined;
  return withClient<RateLimitStore>(client, (given) => new EngineRateLimitStore(given, prefix), {
    prefix: "read",
    init: configures,
    get: waits(),
    increment: waits(),
    decrement: waits(),
    resetKey: waits(),
    resetAll: waits(),
  });
}

/**
 * Each client has two keys that are created together and expire together. The version of the `hits`
 * key counts requests, so an increment is a single write with no prior read. The `end` key holds
 * the reset time, and its version counts decrements.
 *
 * The reset time ends a window, and the keys' TTL only frees their memory. With `expiresAt`
 * instead, a cluster whose clock is one window ahead of the application's would never limit anyone.
 */
class EngineRateLimitStore implements RateLimitStore {
  readonly localKeys = false;
  prefix: string;
  readonly #client: EngineClient;
  readonly #isPrefixGiven: boolean;
  #keys: WindowKeySpace;
  #windowMs = 60_000;
  #hasLimiter = false;
  /** express-rate-limit only logs an error from `init`, so each request must fail with it too. */
  #initError: EngineError | undefined;

  constructor(client: EngineClient, prefix: string | undefined) {
    this.#client = client;
    this.#isPrefixGiven = prefix !== undefined;
    this.prefix = prefix ?? "rate-limit/";
    this.#keys = new WindowKeySpace(client, this.prefix, "rateLimitStore");
  }

  init(options: { readonly windowMs: number; readonly limit?: unknown }): void {
    const windowMs = Number(options.windowMs);
    this.#initError = windowError(windowMs, options.windowMs);
    if (this.#initError !== undefined) throw this.#initError;
    this.#windowMs = windowMs;
    if (this.#hasLimiter) return;
    this.#hasLimiter = true;
    const limiter = { windowMs, limit: options.limit, isPrefixGiven: this.#isPrefixGiven };
    this.prefix = limiterPrefix(this.#client, this.prefix, limiter);
    this.#keys = new WindowKeySpace(this.#client, this.prefix, "rateLimitStore");
  }

  async get(key: string): Promise<RateLimitHits | undefined> {
    const window = await this.#read(this.#keys.of(key));
    return window && hitsOf(window);
  }

  async increment(key: string): Promise<RateLimitHits> {
    if (this.#initError !== undefined) throw this.#initError;
    const keys = this.#keys.of(key);
    const { hits, end } = keys;
    const nowMs = Date.now();
    const endsMs = Math.min(nowMs + Math.floor(this.#windowMs), dateMsMax);
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { succeeded, results } = await this.#client
        .txn()
        .if({ key: hits, exists: true }, { key: end, exists: true })
        .then(
          { kind: "put", key: hits, value: "", keepLease: true },
          { kind: "range", keys: hits },
          { kind: "range", keys: end },
        )
        .else(this.#begin(keys, endsMs))
        .commit();
      const window = succeeded ? windowOf(recordOf(results[1]), recordOf(results[2])) : undefined;
      if (window !== undefined) {
        if (nowMs < window.endsMs) return hitsOf(window);
        await this.#client
          .txn()
          .if({ key: end, createRevision: window.end.createRevision })
          .then(...deletesOf(keys))
          .commit();
      }
      const [begun] = results;
      if (begun?.kind === "txn" && begun.succeeded) {
        return { totalHits: 1, resetTime: new Date(endsMs) };
      }
    }
    // Every attempt found that the window or one of its two keys had just expired.
    const message = `the rate limit window for ${JSON.stringify(key)} expired during each of ${attemptsMax} attempts to count the request`;
    throw new EngineError("RATE_LIMITED", message);
  }

  async decrement(key: string): Promise<void> {
    const keys = this.#keys.of(key);
    let window = await this.#read(keys);
    const createRevision = window?.end.createRevision ?? 0;
    // The write fails only if other decrements have used up all the hits that were read.
    while (window?.end.createRevision === createRevision && hitsOf(window).totalHits > 0) {
      const { succeeded } = await this.#client
        .txn()
        .if(
          { key: keys.end, createRevision },
          { key: keys.end, version: { less: window.hits.version + 1 } },
        )
        .then({ kind: "put", key: keys.end, value: window.end.value, keepLease: true })
        .commit();
      window = succeeded ? undefined : await this.#read(keys);
    }
  }

  async resetKey(key: string): Promise<void> {
    await this.#client
      .txn()
      .then(...deletesOf(this.#keys.of(key)))
      .commit();
  }

  async resetAll(): Promise<void> {
    await this.#keys.clear();
  }

  /** Returns a client's window, unless it has ended. */
  async #read({ hits, end }: WindowKeys): Promise<Window | undefined> {
    const counted = await this.#client.range(hits);
    if (counted.count === 0) return undefined;
    const { entries } = await this.#client.range(end, { revision: counted.revision });
    const window = windowOf(counted.entries[0], entries[0]);
    return window !== undefined && Date.now() < window.endsMs ? window : undefined;
  }

  /** Starts a new window, or deletes a key that outlived the other so the caller can retry. */
  #begin(keys: WindowKeys, endsMs: number): TxnStep {
    const { hits, end } = keys;
    const ttl = ttlOf(this.#windowMs);
    return {
      kind: "txn",
      if: [
        { key: hits, exists: false },
        { key: end, exists: false },
      ],
      // biome-ignore lint/suspicious/noThenProperty: `then` is the transaction's success branch
      then: [
        { kind: "put", key: hits, value: "", ...ttl },
        { kind: "put", key: end, value: String(endsMs), ...ttl },
      ],
      else: deletesOf(keys),
    };
  }
}

/** Clearing an ended window takes one attempt, and starting the new window takes another. */
const attemptsMax = 5;
/** The latest time that a `Date` can hold. */
const dateMsMax = 8.64e15;

interface Window {
  readonly hits: KeyRecord;
  readonly end: KeyRecord;
  readonly endsMs: number;
}

function windowError(windowMs: number, given: unknown): EngineError | undefined {
  if (windowMs >= 1) return undefined;
  const message = `rateLimit: windowMs must be a number of milliseconds, 1 or more, got ${shownArgument(given)}`;
  return new EngineError("INVALID_REQUEST", message);
}

function recordOf(result: TxnStepResult | undefined): KeyRecord | undefined {
  return result?.kind === "range" ? result.entries[0] : undefined;
}

function windowOf(hits: KeyRecord | undefined, end: KeyRecord | undefined): Window | undefined {
  return hits && end && { hits, end, endsMs: endsMsOf(end) };
}

function hitsOf({ hits, end, endsMs }: Window): RateLimitHits {
  const decrements = end.version - 1;
  return { totalHits: Math.max(0, hits.version - decrements), resetTime: new Date(endsMs) };
}
