import { keyToString } from "../../../wire/codec/key-string.ts";
import type { PutCommand } from "../../../wire/codec/put-command.ts";
import type { KvStore } from "../kv-store.ts";
import { refused } from "../leases/lease-store.ts";
import type { PlainPut } from "../plain-put.ts";
import { recordValue } from "../records/record.ts";
import { shownKey } from "../shown-key.ts";
import type { WriteOutcome, WriteRefusal } from "../write-outcome.ts";

/**
 * Sets a key unconditionally. This counts as a change even if the value is the same. The put's
 * lease must exist, and so must the key if the put keeps its lease or value.
 */
export function applyPut(store: KvStore, command: PutCommand): WriteOutcome {
  const lease = store.leases.idOf(command.lease ?? 0, command.leaseAlias);
  const leaseRefusal =
    lease === 0 ? undefined : store.leases.attachRefusal(lease, [keyToString(command.key)]);
  const refusal = leaseRefusal ?? keepRefusal(store, command);
  if (refusal !== undefined) return refused(store, refusal);
  const existed = setKey(store, command);
  store.commit();
  return { succeeded: true, revision: store.revision, existed };
}

/** Applies the put that `plain` has just read from `bytes`. */
export function applyPlainPut(store: KvStore, bytes: Uint8Array, plain: PlainPut): WriteOutcome {
  const existed = store.set(plain.key(bytes), bytes, plain.valueFrom, plain.valueTo);
  store.commit();
  return { succeeded: true, revision: store.revision, existed };
}

/**
 * Returns a refusal if a put asks to keep the lease or value of a key that does not exist. As in
 * etcd, the key is not created, because a key that had just expired would then come back without an
 * expiry.
 */
export function keepRefusal(store: KvStore, put: PutCommand): WriteRefusal | undefined {
  if (put.keepLease !== true && put.keepValue !== true) return undefined;
  const key = keyToString(put.key);
  if (store.has(key)) return undefined;
  const kept = put.keepLease === true ? "lease or time to live" : "value";
  const message = `there is no key ${shownKey(key)} whose ${kept} could be kept`;
  return { code: "KEY_NOT_FOUND", message };
}

/**
 * Sets a key and returns whether it existed. The caller commits the revision. With an expiry, the
 * key gets its own lease. Otherwise it keeps its lease if the put says so, or gets the put's lease,
 * which must exist. A put with no lease clears the key's lease.
 */
export function setKey(store: KvStore, put: PutCommand): boolean {
  const { value } = put;
  const key = keyToString(put.key);
  const bound = leaseFor(store, put);
  const held = put.keepLease || put.keepValue ? store.records.get(key) : undefined;
  const kept = held !== undefined && put.keepLease === true ? held.lease : bound;
  const content = held !== undefined && put.keepValue === true ? recordValue(held) : value;
  return store.set(key, content, 0, content.length, kept);
}

function leaseFor({ leases }: KvStore, put: PutCommand): number {
  if (put.expiresAtMs !== undefined) return leases.grantUntil(put.expiresAtMs).id;
  if (put.ttlMs !== 0) return leases.grantOwn(put.ttlMs).id;
  return leases.idOf(put.lease ?? 0, put.leaseAlias);
}
