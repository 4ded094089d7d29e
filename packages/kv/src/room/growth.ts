import { keyToString, type TxnOperation, type WriteCommand } from "@d-engine/codec";
import type { KvStore } from "../kv-store.js";

/**
 * Whether a command may grow the store. Replacing a value with one that is no longer does not
 * count: the old value moves to the history, which has its own limits.
 */
export function mayGrow(command: WriteCommand | TxnOperation, store: KvStore): boolean {
  switch (command.kind) {
    case "put": {
      const { key, value, ttlMs, lease = 0, leaseAlias } = command;
      const isBound = ttlMs !== 0 || lease !== 0 || leaseAlias !== undefined;
      return putGrows(store, keyToString(key), value.length, isBound);
    }
    case "compareAndSwap":
      return putGrows(store, keyToString(command.key), command.value.length, false);
    case "txn":
      return [...command.success, ...command.failure].some((part) => mayGrow(part, store));
    case "leaseGrant":
      return true;
    default:
      return false;
  }
}

/** Whether a put may grow the store. Attaching a lease to a key that had none counts as growth. */
export function putGrows(
  store: KvStore,
  key: string,
  valueBytes: number,
  isBound: boolean,
): boolean {
  const row = store.find(key);
  if (row === undefined) return true;
  const { from, to, lease } = store.recordAt(row);
  return valueBytes > to - from || (isBound && lease === 0);
}
