import { keyToString } from "../../../wire/codec/key-string.ts";
import type { PutCommand } from "../../../wire/codec/put-command.ts";
import type { KvStore } from "../kv-store.ts";

/** `putGrows` for a decoded put. */
export function putMayGrow(put: PutCommand, store: KvStore): boolean {
  const isBound = put.ttlMs !== 0 || put.expiresAtMs !== undefined || hasLease(put);
  return putGrows(store, keyToString(put.key), put.value.length, isBound);
}

/**
 * Whether a put may grow the store. Attaching a lease to a key that had none counts as growth.
 * Replacing a value with one of equal or smaller size does not: the old value moves to the history,
 * which has its own limits.
 */
export function putGrows(
  store: KvStore,
  key: string,
  valueBytes: number,
  isBound: boolean,
): boolean {
  const held = store.records.parts(key);
  return held === undefined || valueBytes > held.valueBytes || (isBound && held.lease === 0);
}

/** Whether a put names a lease, by id or by alias. */
export function hasLease({ lease = 0, leaseAlias }: PutCommand): boolean {
  return lease !== 0 || leaseAlias !== undefined;
}
