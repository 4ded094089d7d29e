import type { AuthState } from "../auth/auth-state.ts";
import type { KvStore } from "../kv-store.ts";

/**
 * Memory use on and off the JavaScript heap, since a process has a limit for each. Strings, maps
 * and arrays are on the heap; values and numeric rows are off it.
 */
export interface MemorySize {
  readonly heapBytes: number;
  /** Heap plus off-heap memory. */
  readonly totalBytes: number;
}

/**
 * Estimates a store's memory use from its state alone, so that members with the same state get the
 * same result on any runtime version. A store on disk is measured against its quota in the same
 * way, so that `storeBytesMax` means the same for every member and version.
 *
 * The constants were measured with a million items each, and rounded up to allow for half-full
 * leaves and for a map whose capacity has just doubled. They exclude the gaps that deletes and
 * overwrites leave, which `KvStore.reclaim` keeps below half of the estimate.
 *
 * The history counts as at most `historyBytesMax`, because the next compaction drops the excess.
 */
export function memoryOf(store: KvStore, historyBytesMax: number): MemorySize {
  const { records, history, leases, sessions, auth } = store;
  const { events, bytes } = history.size;
  const historyBytes = Math.min(bytes, historyBytesMax);
  const heapBytes =
    records.size * cost.keyHeap +
    store.keyBytes +
    events * cost.eventHeap +
    leases.size * cost.leaseHeap +
    sessions.size * cost.sessionHeap +
    sessions.bytes +
    authBytesOf(auth);
  // Keys count a second time, because a large value stays in its command's buffer, next to the key.
  const outsideBytes =
    records.size * cost.keyOutside + store.bytes + historyBytes + leases.size * cost.leaseOutside;
  return { heapBytes, totalBytes: heapBytes + outsideBytes };
}

/** An `AuthState` is immutable, so its size is computed once. */
const authSizes = new WeakMap<AuthState, number>();

function authBytesOf(auth: AuthState): number {
  if (auth.users.size + auth.roles.size === 0) return 0;
  const known = authSizes.get(auth);
  if (known !== undefined) return known;
  let bytes = 0;
  for (const { tokens } of auth.users.values()) {
    bytes += Math.max(cost.authHeap, tokens.length * cost.tokenHeap);
  }
  for (const { permissions } of auth.roles.values()) {
    const keyBytes = permissions.reduce((sum, { from, to }) => sum + from.length + to.length, 0);
    bytes += Math.max(cost.authHeap, keyBytes + permissions.length * cost.permissionHeap);
  }
  authSizes.set(auth, bytes);
  return bytes;
}

const cost = {
  /** The string header, plus the entries in the map, the rows and the ordered index. */
  keyHeap: 128,
  /** The numeric row, plus the value's header or the framing of its command. */
  keyOutside: 80,
  /** The event's references, plus the string of a deleted key. */
  eventHeap: 96,
  /** The lease object, plus its entries in the ID and deadline trees. */
  leaseHeap: 224,
  /** The timestamp and TTL in the command. */
  leaseOutside: 32,
  sessionHeap: 128,
  /** A user or role with a typical handful of permissions. */
  authHeap: 4096,
  tokenHeap: 384,
  permissionHeap: 96,
} as const;

/** The memory that a key takes in addition to its bytes and its value. */
export const KEY_OVERHEAD_BYTES = cost.keyHeap + cost.keyOutside;

export const LEASE_BYTES = cost.leaseHeap + cost.leaseOutside;

/** Like `memoryOf`, but without the history and stored session results, which limit themselves. */
export function liveBytesOf({ records, leases, bytes }: KvStore): number {
  return records.size * KEY_OVERHEAD_BYTES + bytes + leases.size * LEASE_BYTES;
}
