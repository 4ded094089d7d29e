import type { NodeId } from "@d-engine/core";
import type {
  Bytes,
  CallOptions,
  MemberInfo,
  MembershipSnapshot,
  PutResult,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "./client-types.js";
import type { KvOperations } from "./kv/kv-operations.js";
import type { Lease } from "./kv/lease.js";

/** Options for `put`. */
export interface PutOptions extends CallOptions {
  /**
   * Deletes the key after this many milliseconds of cluster time, unless it is overwritten first.
   * The key never expires early, and it expires even if no client is connected. Cannot be combined
   * with `lease`.
   *
   * A Rust d-engine server must be configured for TTLs first; otherwise this option makes the
   * server exit. See docs/migrating.md.
   * @defaultValue no expiry
   */
  readonly ttlMs?: number;
  /**
   * Deletes the key at this wall-clock time: a `Date`, or milliseconds since 1970. Unlike `ttlMs`,
   * this counts time in which the engine is not running. Once the time has passed, no read of the
   * current state returns the key. The engine's clock decides, so a wrong clock deletes the key
   * early or late; use a lease for locks. Cannot be combined with `ttlMs`, `lease` or `keepLease`.
   * Rejects with `VERSION_MISMATCH` if any cluster member is too old to support this option.
   * @defaultValue no expiry
   */
  readonly expiresAt?: Date | number;
  /**
   * The lease, or lease id, to attach the key to. If a `Lease` may have expired, the put is
   * rejected before it is sent.
   * @defaultValue none
   */
  readonly lease?: Lease | number;
  /**
   * Updates only the value and keeps the key's current lease or expiry. Cannot be combined
   * with `lease` or `ttlMs`. Rejects with `KEY_NOT_FOUND` if the key does not exist, and with
   * `VERSION_MISMATCH` if any cluster member is too old to support this option.
   * @defaultValue false
   */
  readonly keepLease?: boolean;
}

/**
 * The key-value API, which is the same for an embedded engine and a remote cluster.
 *
 * Methods reject with `EngineError`, whose `outcome` says whether a failed write may still take
 * effect. Byte arrays that you pass in are copied immediately, and you own the arrays returned.
 */
export interface EngineClient extends KvOperations, AsyncDisposable {
  /**
   * Sets a key and clears its previous lease or TTL, unless `keepLease` is set. Resolves once the
   * write is durable on a majority and applied. Rejects with `LEASE_NOT_FOUND` if the given lease
   * has ended.
   */
  put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult>;
  /** Deletes a key. Resolves to whether it existed, or to `undefined` on a Rust server. */
  delete(key: Bytes, options?: CallOptions): Promise<boolean>;
  /**
   * Sets `key` to `value` if its current value equals `expected`. Pass `undefined` as `expected` to
   * require that the key does not exist, which is different from an empty value. Resolves to
   * whether the value was set.
   */
  compareAndSwap(
    key: Bytes,
    expected: Bytes | undefined,
    value: Bytes,
    options?: CallOptions,
  ): Promise<boolean>;
  /** Returns the value of a key, or `undefined` if the key does not exist. */
  get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined>;
  /** Reads the value of a key as UTF-8 text. */
  getString(key: Bytes, options?: ReadOptions): Promise<string | undefined>;
  /** Reads several keys atomically. The values are in the same order as the keys. */
  getMulti(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]>;
  /** Reads all keys that begin with `prefix`, in byte order. An empty prefix selects all keys. */
  scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult>;
  /** Shorthand for `put` with a TTL in seconds, rounded to the nearest millisecond. */
  putWithTtl(key: Bytes, value: Bytes, ttlSecs: number, options?: CallOptions): Promise<PutResult>;
  /** Shorthand for `get` with `linearizable` consistency. */
  getLinearizable(key: Bytes, options?: CallOptions): Promise<Uint8Array | undefined>;
  /** Shorthand for `get` with `lease` consistency. */
  getLease(key: Bytes, options?: CallOptions): Promise<Uint8Array | undefined>;
  /** Shorthand for `get` with `eventual` consistency. */
  getEventual(key: Bytes, options?: CallOptions): Promise<Uint8Array | undefined>;
  /** Lists the cluster members, as seen by the responding node. */
  listMembers(options?: CallOptions): Promise<readonly MemberInfo[]>;
  /** Returns the leader's id, or `undefined` if there is no leader. */
  getLeaderId(options?: CallOptions): Promise<NodeId | undefined>;
  /**
   * Yields the current membership and then each change. `committedIndex` never decreases, and a
   * slow consumer skips to the latest state. Use one `for await` per stream. The stream ends when
   * the client closes.
   *
   * A remote client watches one node and switches to another if that node becomes unreachable or
   * stale. An embedded client reports what its own node has applied. A partitioned node reports no
   * changes.
   *
   * @throws EngineError `CLOSED` immediately if the client is closed. The iteration throws
   *   `CLUSTER_UNAVAILABLE` if no node responds for `timeoutMs`.
   * @example
   * for await (const { members, learners } of client.watchMembership()) {
   *   console.log(`voters ${members}, learners ${learners}`);
   * }
   */
  watchMembership(
    options?: WatchMembershipOptions,
  ): AsyncIterableIterator<MembershipSnapshot, undefined>;
  /** Waits for in-flight calls and closes the client. Idempotent. */
  close(): Promise<void>;
}
