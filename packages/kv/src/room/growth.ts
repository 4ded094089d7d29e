import {
  keyToString,
  type PutCommand,
  type TxnOperation,
  type WriteCommand,
} from "@d-engine/codec";
import type { KvStore } from "../kv-store.js";

type Part = WriteCommand | TxnOperation;

/** Returns the keys that a command may create, one character per byte. */
export function keysCreated(command: Part): string[] {
  switch (command.kind) {
    case "put":
      // A put that keeps the existing lease or value never creates a key.
      if (command.keepLease === true || command.keepValue === true) return [];
      return [keyToString(command.key)];
    case "compareAndSwap":
      return [keyToString(command.key)];
    case "txn":
      return [...command.success, ...command.failure].flatMap(keysCreated);
    default:
      return [];
  }
}

/**
 * Whether a command may grow the store. Replacing a value with one of equal or smaller size does
 * not count: the old value moves to the history, which has its own limits.
 */
export function mayGrow(command: Part, store: KvStore): boolean {
  switch (command.kind) {
    case "put": {
      const { key, value, ttlMs, expiresAtMs } = command;
      const isBound = ttlMs !== 0 || expiresAtMs !== undefined || hasLease(command);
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

/** Whether a put names a lease, by id or by alias. */
export function hasLease({ lease = 0, leaseAlias }: PutCommand): boolean {
  return lease !== 0 || leaseAlias !== undefined;
}
