import { EngineError } from "@d-engine/core";
import type { Lease } from "./lease.js";

/**
 * Validates an optional TTL. Throws `INVALID_REQUEST` unless it is a positive integer.
 * @internal
 */
export function checkTtl(ttlMs: number | undefined): number | undefined {
  if (ttlMs === undefined || (Number.isSafeInteger(ttlMs) && ttlMs >= 1)) return ttlMs;
  throw new EngineError("INVALID_REQUEST", `ttlMs must be a positive integer, got ${ttlMs}`);
}

/**
 * Returns the `keepLease` option of a put. Throws `INVALID_REQUEST` if it is combined with `lease`
 * or `ttlMs`.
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
    const message = `keepLease and ${other} cannot be combined`;
    throw new EngineError("INVALID_REQUEST", message);
  }
  return keepLease;
}
