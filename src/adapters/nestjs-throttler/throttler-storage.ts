import { checkOf, isOptions, isText } from "../../client/api/arguments/checks.ts";
import { declareCall } from "../../client/api/arguments/declare-call.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import { isClient } from "../../coordination/recipe-checks.ts";
import { windowCounters } from "../window-counters.ts";

/** A visitor's state after a request. */
export interface ThrottlerHits {
  /** Number of requests in the current window, including this one. Stops rising during a block. */
  readonly totalHits: number;
  /** Seconds until the count starts again. */
  readonly timeToExpire: number;
  /** Whether the request must be refused. */
  readonly isBlocked: boolean;
  /** Seconds until the block ends, or 0. */
  readonly timeToBlockExpire: number;
}

/** A storage to pass as the `storage` option of `ThrottlerModule`. */
export interface ThrottlerStorage {
  /**
   * Counts a request. The first one over `limit` blocks `key` for `blockMs`, or with 0 for the rest of
   * the window. Called by `ThrottlerGuard`.
   *
   * @throws EngineError `INVALID_REQUEST` if `ttlMs` or `limit` is not a number, 0 or more
   */
  increment(
    key: string,
    ttlMs: number,
    limit: number,
    blockMs: number,
    throttlerName: string,
  ): Promise<ThrottlerHits>;
}

/** Options for `throttlerStorage`. */
export interface ThrottlerStorageOptions {
  /**
   * Key prefix. Applications with the same prefix share the counts of routes with the same names.
   * @defaultValue "throttler/"
   */
  readonly prefix?: string;
}

const checkThrottlerStorage = declareCall("throttlerStorage", {
  client: isClient,
  options: isOptions<ThrottlerStorageOptions>({ prefix: isText }),
});
/** Accepts digits too, because these settings often come straight from the environment. */
const isAmount = checkOf("a number, 0 or more", (value) => Number(value) >= 0);
const checkIncrement = declareCall("throttlerStorage", { ttl: isAmount, limit: isAmount });

/**
 * Creates a storage for `@nestjs/throttler` 6 that counts requests across all processes. A window
 * begins with a visitor's first request, and the count starts again after the window or a block. Each
 * counted request costs one disk write, and requests during a block cost none. If the engine does
 * not respond, the request fails. The storage never closes the client.
 *
 * @example
 * import { ThrottlerModule } from "@nestjs/throttler";
 *
 * const throttlers = [{ ttl: 60_000, limit: 10, blockDuration: 300_000 }];
 * ThrottlerModule.forRoot({ throttlers, storage: throttlerStorage(client) });
 */
export function throttlerStorage(
  client: EngineClient | PromiseLike<EngineClient>,
  options: ThrottlerStorageOptions = {},
): ThrottlerStorage {
  checkThrottlerStorage({ client, options });
  const counters = windowCounters(client, options?.prefix ?? "throttler/", "throttlerStorage");
  return {
    async increment(key, ttlMs, limit, blockMs, throttlerName) {
      checkIncrement({ ttl: ttlMs, limit });
      const name = `${encodeURIComponent(throttlerName)}/${key}`;
      const hitsMax = Math.floor(limit);
      const window = await counters.add(name, 1, Number(ttlMs), hitsMax);
      const hits = window.isFull ? window.count + 1 : window.count;
      let { endsMs } = window;
      // A block is a window that is over the limit from its start.
      if (hits === hitsMax + 1 && blockMs > 0)
        ({ endsMs } = await counters.set(name, hits, Number(blockMs)));
      const seconds = Math.max(0, Math.ceil((endsMs - Date.now()) / 1_000));
      const isBlocked = hits > hitsMax;
      return {
        totalHits: Math.min(hits, hitsMax + 1),
        timeToExpire: seconds,
        isBlocked,
        timeToBlockExpire: isBlocked ? seconds : 0,
      };
    },
  };
}
