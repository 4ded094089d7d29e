import {
  RateLimiterRedis,
  RateLimiterRes,
  type RateLimiterStoreAbstract,
} from "rate-limiter-flexible";
import { checkOf, isObject, isText, optional } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { type WindowCount, type WindowCounters, windowCounters } from "../window-counters.ts";

/** Options for `rateLimiter`: those of the library's own stores without `storeClient`, and a prefix. */
export type RateLimiterOptions = Omit<
  ConstructorParameters<typeof RateLimiterStoreAbstract>[0],
  "storeClient"
> & {
  /**
   * Prefix of the keys in the engine. To keep two limiters apart, their `keyPrefix` is enough.
   * @defaultValue "rate-limiter/"
   */
  readonly prefix?: string;
};

const checkRateLimiter = declareCall("rateLimiter", { client: isClient, options: isObject });
const checkPrefix = declareCall("rateLimiter", { prefix: optional(isText) });
const checkUpsert = declareCall("rateLimiter", {
  points: checkOf("an integer", (points) => Number.isSafeInteger(Number(points))),
});

/**
 * Creates a limiter that shares its points with all limiters of the same `keyPrefix`, in any process.
 * Use it in the place of `RateLimiterRedis`. Durations are in seconds, and 0 means forever. Each call
 * that changes points costs one disk write, and one more if it starts a block.
 *
 * As with the library's own stores, `consume` rejects with a `RateLimiterRes` when the points are used
 * up. If the engine fails, a call goes to the `insuranceLimiter`, or else rejects with an `EngineError`.
 * Points must be integers. The limiter never closes the client.
 *
 * @example
 * const logins = rateLimiter(client, { keyPrefix: "login", points: 5, duration: 60 });
 * const { remainingPoints } = await logins.consume("anna");
 */
export function rateLimiter(
  client: EngineClient | PromiseLike<EngineClient>,
  options: RateLimiterOptions,
): RateLimiterStoreAbstract {
  checkRateLimiter({ client, options });
  checkPrefix({ prefix: options.prefix });
  const counters = windowCounters(client, options.prefix ?? "rate-limiter/", "rateLimiter");
  return new EngineRateLimiter(counters, options);
}

/** The base class of all stores, which older versions of the library do not export. */
const StoreLimiter: typeof RateLimiterStoreAbstract = Object.getPrototypeOf(RateLimiterRedis);

/** Supplies the four methods on which the base class builds blocks, insurance and everything else. */
class EngineRateLimiter extends StoreLimiter {
  readonly #counters: WindowCounters;

  constructor(counters: WindowCounters, options: RateLimiterOptions) {
    super({ ...options, storeClient: counters });
    this.#counters = counters;
  }

  async _upsert(key: string, points: number, ms: number, replaces = false): Promise<WindowCount> {
    checkUpsert({ points });
    const durationMs = ms > 0 ? ms : Number.POSITIVE_INFINITY;
    return await this.#counters[replaces ? "set" : "add"](String(key), Number(points), durationMs);
  }

  async _get(key: string): Promise<WindowCount | null> {
    return (await this.#counters.get(String(key))) ?? null;
  }

  _delete(key: string): Promise<boolean> {
    return this.#counters.delete(String(key));
  }

  _getRateLimiterRes(_key: string, _points: number, window: WindowCount): RateLimiterRes {
    const { count, endsMs, isNew = false } = window;
    const msBeforeNext = Number.isFinite(endsMs) ? Math.max(0, endsMs - Date.now()) : -1;
    return new RateLimiterRes(Math.max(0, this.points - count), msBeforeNext, count, isNew);
  }
}
