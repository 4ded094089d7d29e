import { EngineError } from "@d-engine/core";
import type { Lease } from "./lease.js";

/**
 * A time to live as it was given. Throws `INVALID_REQUEST` for what is none.
 * @internal
 */
export function checkTtl(ttlMs: number | undefined): number | undefined {
  if (ttlMs === undefined || (Number.isSafeInteger(ttlMs) && ttlMs >= 1)) return ttlMs;
  throw new EngineError(
    "INVALID_REQUEST",
    `ttlMs must be an integer of milliseconds, 1 or more, got ${ttlMs}`,
  );
}

/**
 * Whether a put is to keep the lease of its key. Throws `INVALID_REQUEST` where it also names what the
 * key is to end with.
 * @internal
 */
export function checkKeepLease(put: {
  readonly keepLease?: boolean | undefined;
  readonly lease?: Lease | number | undefined;
  readonly ttlMs?: number | undefined;
}): boolean {
  const { keepLease = false, lease, ttlMs } = put;
  if (keepLease && (lease !== undefined || ttlMs !== undefined)) {
    const other = lease === undefined ? "ttlMs" : "lease";
    const message = `a key keeps the lease that it has (keepLease) or gets another one (${other}), not both`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  return keepLease;
}
