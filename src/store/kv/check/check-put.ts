import type { PutCommand } from "../../../wire/codec/put-command.ts";
import { checkNamedLease, checkTtl } from "../leases/check-lease.ts";
import type { KvLimits } from "../limits.ts";
import { checkKey, checkValue, refuse } from "./check-sizes.ts";

/** Validates a put without a TTL like `checkPut`, using only the key and value sizes. */
export function checkPlainPut(keyBytes: number, valueBytes: number, limits: KvLimits): void {
  checkKey(keyBytes, limits);
  checkValue("value", valueBytes, limits);
}

/** Validates any put, alone or in a transaction. */
export function checkPut(put: PutCommand, limits: KvLimits): void {
  checkPlainPut(put.key.length, put.value.length, limits);
  const { lease = 0, leaseAlias, ttlMs } = put;
  const isBound = lease !== 0 || leaseAlias !== undefined;
  if (put.keepLease === true && (isBound || ttlMs !== 0)) {
    refuse("a put cannot both keep the key's lease and set a new lease or TTL");
  }
  if (isBound) checkNamedLease(lease, leaseAlias);
  if (put.keepValue === true && put.value.length > 0) {
    refuse("a put cannot both keep the key's value and set a new one");
  }
  if (put.expiresAtMs !== undefined && (isBound || ttlMs !== 0 || put.keepLease === true)) {
    refuse("a put with an expiry time cannot also have a lease or TTL, or keep the key's lease");
  }
  if (ttlMs === 0) return;
  checkTtl(ttlMs);
  if (isBound) refuse("a put can have a lease or a time to live, not both");
}
