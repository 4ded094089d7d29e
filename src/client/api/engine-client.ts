import type { NodeId } from "../../base/ids.ts";
import type {
  Bytes,
  CallOptions,
  MemberInfo,
  MembershipSnapshot,
  PutResult,
  ReadOptions,
  ScanResult,
  WatchMembershipOptions,
} from "./client-types.ts";
import type { KvOperations } from "./kv/kv-operations.ts";
import type { Lease } from "./kv/lease.ts";

/** Options for `put`. */
export interface PutOptions extends CallOptions {
  /**
   * Deletes the key after this many milliseconds, unless it is overwritten first. Only the time in
   * which the engine runs counts; for a date, use `expiresAt`. The key never expires early, and it
   * expires even if no client is connected. Cannot be combined with `lease`.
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
   * with `lease` or `ttlMs`. Rejects with `KEY_NOT_FOUND` if the key does not exist.
   * @defaultValue false
   */
  readonly keepLease?: boolean;
}

/** Options for `compareAndSwap`. */
export interface CompareAndSwapOptions extends CallOptions {
  /**
   * Updates only the value and keeps the key's current lease or expiry. Has no effect if `expected`
   * is `undefined`, because a new key has neither.
   * @defaultValue false
   */
  readonly keepLease?: boolean;
}

/**
 * Reads, writes and watches keys. The methods are the same for an engine in your process and for a
 * remote cluster.
 *
 * Keys and values are strings or byte arrays. By default, a key may have 4 KiB and a value 1 MiB.
 * The client copies the arrays that you pass in, and you may change the arrays that it returns.
 *
 * Methods reject with an `EngineError`. The error's `outcome` says whether a failed write may still
 * take effect.
 */
export interface EngineClient extends KvOperations, AsyncDisposable {
  /**
   * Sets the value of a key. Resolves once the write is on disk, which in a cluster means on a
   * majority of the voting nodes. The key loses its previous expiry or lease, unless you set
   * `keepLease`.
   *
   * @example
   * await client.put("greeting", "hello");
   * await client.put("codes/ann", "482913", { ttlMs: 60_000 }); // deleted after a minute
   * @throws EngineError `INVALID_REQUEST` if the key is empty, or the key or value is too large;
   *   `DISK_FULL` if the store is full; `LEASE_NOT_FOUND` if `lease` has ended; `OUTCOME_UNKNOWN`
   *   if the write was sent but got no response within `timeoutMs`
   */
  put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult>;
  /** Deletes a key. Resolves to whether it existed, or to `undefined` on a Rust server. */
  delete(key: Bytes, options?: CallOptions): Promise<boolean>;
  /**
   * Sets `key` to `value` if its current value equals `expected`. Pass `undefined` as `expected` to
   * require that the key does not exist, which is different from an empty value. Resolves to
   * whether the value was set. The key loses its previous expiry or lease, unless you set
   * `keepLease`.
   *
   * @example
   * await client.put("codes/ann", "unused", { ttlMs: 60_000 });
   * await client.compareAndSwap("codes/ann", "unused", "used", { keepLease: true }); // still expires
   * @throws EngineError `INVALID_REQUEST` if the key is empty, or the key or a value is too large;
   *   `DISK_FULL` if the store is full; `OUTCOME_UNKNOWN` if the write was sent but got no response
   *   within `timeoutMs`
   */
  compareAndSwap(
    key: Bytes,
    expected: Bytes | undefined,
    value: Bytes,
    options?: CompareAndSwapOptions,
  ): Promise<boolean>;
  /**
   * Returns the value of a key as bytes, or `undefined` if the key does not exist. By default, the
   * read sees every write that had resolved before the call. For text, use `getString`.
   *
   * @example
   * const bytes = await client.get("avatars/ann");
   * console.log(bytes === undefined ? "no avatar" : `${bytes.length} bytes`);
   * @throws EngineError `INVALID_REQUEST` if the key is empty; `CLUSTER_UNAVAILABLE` if a cluster
   *   has no leader within `timeoutMs`; `CLOSED` if the client or engine is closed
   */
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
