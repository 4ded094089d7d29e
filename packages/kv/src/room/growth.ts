import {
  type KeySpan,
  keyToString,
  type PutCommand,
  type TxnCommand,
  type TxnOperation,
  type WriteCommand,
} from "@d-engine/codec";
import type { KvStore } from "../kv-store.js";
import { spanRange } from "../prefix-range.js";
import { KEY_OVERHEAD_BYTES } from "./store-memory.js";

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

/** The key prefixes of the coordination recipes and of the redlock adapter. */
const lockPrefixes = ["_coordination/", "redlock/"];
/** Maximum size of the key and value of a put that may use the reserve. */
const smallPutBytes = 4_096;
/** Maximum number of keys of a range delete that are counted as freed. */
const freedKeysMax = 1_000;

/**
 * Returns the fraction of a full store's reserve that a command may fill. Leases, sessions and
 * locks get all of it. Other leased keys and balanced transactions get half, so that they cannot
 * crowd out the locks and sessions that deleting depends on.
 */
export function reserveFor(command: WriteCommand, store: KvStore): 0 | 0.5 | 1 {
  if (command.kind === "leaseGrant") return 1;
  if (command.kind !== "put" && command.kind !== "txn") return 0;
  const txn: Branches = command.kind === "txn" ? command : { success: [command], failure: [] };
  if (netGrowth(txn, store, isLockKey) <= 0) return isOnlyLocks(txn, store) ? 1 : 0.5;
  return netGrowth(txn, store, (put) => isLockKey(put) || isSmallLeased(put)) <= 0 ? 0.5 : 0;
}

type Branches = Pick<TxnCommand, "success" | "failure">;

function isOnlyLocks({ success, failure }: Branches, store: KvStore): boolean {
  return [...success, ...failure].every((part) => {
    if (part.kind === "txn") return isOnlyLocks(part, store);
    return part.kind !== "put" || isLockKey(part) || !mayGrow(part, store);
  });
}

/** Estimates the bytes that the costlier branch adds, minus those that it frees. */
function netGrowth(txn: Branches, store: KvStore, isExempt: (put: PutCommand) => boolean): number {
  const growthOf = (branch: readonly TxnOperation[]): number => {
    const freed = new Set<string>();
    let bytes = 0;
    for (const part of branch) {
      if (part.kind === "txn") bytes += netGrowth(part, store, isExempt);
      else if (part.kind === "put" && !isExempt(part)) bytes += putGrowth(part, store);
      else if (part.kind === "deleteRange") bytes -= bytesFreed(part, store, freed);
    }
    return bytes;
  };
  return Math.max(growthOf(txn.success), growthOf(txn.failure));
}

/** Skips the keys in `freed` and adds the others, since overlapping deletes free a key once. */
function bytesFreed(span: KeySpan, store: KvStore, freed: Set<string>): number {
  let bytes = 0;
  let keys = 0;
  store.records.walk(spanRange(span), (key, { from, to }) => {
    if (!freed.has(key)) bytes += KEY_OVERHEAD_BYTES + key.length + to - from;
    freed.add(key);
    return ++keys < freedKeysMax;
  });
  return bytes;
}

function putGrowth({ key, value, keepValue }: PutCommand, store: KvStore): number {
  const record = store.records.get(keyToString(key));
  if (record === undefined) return KEY_OVERHEAD_BYTES + key.length + value.length;
  return keepValue === true ? 0 : value.length - (record.to - record.from);
}

function isLockKey(put: PutCommand): boolean {
  const key = keyToString(put.key);
  return isSmall(put) && lockPrefixes.some((prefix) => key.startsWith(prefix));
}

function isSmallLeased(put: PutCommand): boolean {
  return isSmall(put) && hasLease(put);
}

function isSmall({ key, value }: PutCommand): boolean {
  return key.length + value.length <= smallPutBytes;
}

function hasLease({ lease = 0, leaseAlias }: PutCommand): boolean {
  return lease !== 0 || leaseAlias !== undefined;
}
