import { isEngineError } from "../base/errors.ts";
import type { EngineClient } from "../client/api/engine-client.ts";
import { AbstractKvClient } from "../client/api/kv/abstract-kv-client.ts";

/** The longest TTL that the cluster accepts: ten years. */
export const TTL_MS_MAX = 10 * 365 * 24 * 3_600_000;

/** The start of the year 10000. Later times, which a `Date` may not hold, mean "never". */
const neverMs = Date.UTC(10_000, 0);
/** How long to use TTLs after the cluster has rejected `expiresAt`. */
const fallbackMs = 10_000;

/** The options of a put that say when its key expires. */
export interface Expiry {
  readonly ttlMs?: number;
  readonly expiresAt?: Date;
}

/** Returns a TTL of at least `durationMs`, or no expiry if the cluster has no TTL that long. */
export function ttlOf(durationMs: number): Expiry {
  return durationMs > TTL_MS_MAX ? {} : { ttlMs: Math.max(1, Math.ceil(durationMs)) };
}

/** Makes keys expire at a wall-clock time, or after a TTL while any node is too old for that. */
export class ExpiringWrites {
  readonly #client: EngineClient;
  #fallbackUntilMs = Number.NEGATIVE_INFINITY;

  constructor(client: EngineClient) {
    this.#client = client;
  }

  /**
   * Calls `write` with the options that make a key expire at `endsMs`, a `Date.now()` timestamp or
   * `Infinity`. Calls it a second time only if the first write was rejected.
   */
  async until<Result>(endsMs: number, write: (expiry: Expiry) => Promise<Result>): Promise<Result> {
    if (endsMs >= neverMs) return await write({});
    const clock = AbstractKvClient.clockOf(this.#client);
    if (clock.nowMs() >= this.#fallbackUntilMs) {
      try {
        return await write({ expiresAt: new Date(Math.max(-neverMs, Math.ceil(endsMs))) });
      } catch (error) {
        if (!isEngineError(error, "VERSION_MISMATCH")) throw error;
        this.#fallbackUntilMs = clock.nowMs() + fallbackMs;
      }
    }
    return await write(ttlOf(endsMs - Date.now()));
  }
}
