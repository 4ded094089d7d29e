/** The longest TTL that the cluster accepts: ten years. */
export const TTL_MS_MAX = 10 * 365 * 24 * 3_600_000;

/** The start of the year 10000. Later times, which a `Date` may not hold, mean "never". */
const neverMs = Date.UTC(10_000, 0);

/** The options of a put that say when its key expires. */
export interface Expiry {
  readonly ttlMs?: number;
  readonly expiresAt?: Date;
}

/** Returns a TTL of at least `durationMs`, or no expiry if the cluster has no TTL that long. */
export function ttlOf(durationMs: number): Expiry {
  return durationMs > TTL_MS_MAX ? {} : { ttlMs: Math.max(1, Math.ceil(durationMs)) };
}

/** Returns the options that make a key expire at `endsMs`, a `Date.now()` timestamp or `Infinity`. */
export function expiryAt(endsMs: number): Expiry {
  return endsMs >= neverMs ? {} : { expiresAt: new Date(Math.max(-neverMs, Math.ceil(endsMs))) };
}
