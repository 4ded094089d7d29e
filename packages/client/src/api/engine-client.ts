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

/** Options of `put`. */
export interface PutOptions extends CallOptions {
  /**
   * Milliseconds until the key is deleted, unless it is written before: never earlier, by the time
   * of the cluster, and also while no client is there. Not together with `lease`. A server in Rust has to
   * be set up for it first, or it stops: see docs/migrating.md.
   * @defaultValue for ever
   */
  readonly ttlMs?: number;
  /**
   * The lease that the key ends with, or its id. A `Lease` that may not be held any more refuses the
   * put before it is sent.
   * @defaultValue none
   */
  readonly lease?: Lease | number;
  /**
   * Changes the value alone: the key keeps the lease, or what is left of the time to live, that it has.
   * `KEY_NOT_FOUND` when there is no such key, as there is nothing to keep. Not together with `lease`
   * or `ttlMs`. Refused with `VERSION_MISMATCH` while a member of the cluster does not know it.
   * @defaultValue false
   */
  readonly keepLease?: boolean;
}

/**
 * The operations of the store. They are the same for an engine inside this process and for a
 * cluster on the network. Every method rejects with `EngineError`, whose `outcome` tells you
 * whether a failed write may still take effect. Byte arrays that you pass are copied at once, and
 * those that you get are yours.
 */
export interface EngineClient extends KvOperations, AsyncDisposable {
  /**
   * Sets a key, and ends what bound it to a lease or a time to live before, unless told to keep that
   * (`keepLease`). Resolves once the write is durable on a majority and applied. `LEASE_NOT_FOUND`
   * when the lease given has ended.
   */
  put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult>;
  /**
   * Deletes a key. Resolves to whether it existed, or to `undefined` if the server does not tell, as one
   * in Rust.
   */
  delete(key: Bytes, options?: CallOptions): Promise<boolean>;
  /**
   * Sets `key` to `value` if its present value equals `expected`. With `expected` undefined, the
   * key must not exist, which is different from an empty value. Resolves to whether the value was
   * set.
   */
  compareAndSwap(
    key: Bytes,
    expected: Bytes | undefined,
    value: Bytes,
    options?: CallOptions,
  ): Promise<boolean>;
  /** Reads the value of a key, which is `undefined` if the key does not exist. */
  get(key: Bytes, options?: ReadOptions): Promise<Uint8Array | undefined>;
  /** Reads the value of a key as UTF-8 text. */
  getString(key: Bytes, options?: ReadOptions): Promise<string | undefined>;
  /** Reads several keys at the same moment. The values are in the order of the keys. */
  getMulti(keys: readonly Bytes[], options?: ReadOptions): Promise<(Uint8Array | undefined)[]>;
  /** Reads all keys that begin with `prefix`, in byte order. An empty prefix selects all keys. */
  scanPrefix(prefix: Bytes, options?: ReadOptions): Promise<ScanResult>;
  /** `put` with `ttlMs`, in seconds, rounded to milliseconds. */
  putWithTtl(key: Bytes, value: Bytes, ttlSecs: number, options?: CallOptions): Promise<PutResult>;
  /** `get` with consistency `linearizable`. */
  getLinearizable(key: Bytes, options?: CallOptions): Promise<Uint8Array | undefined>;
  /** `get` with consistency `lease`. */
  getLease(key: Bytes, options?: CallOptions): Promise<Uint8Array | undefined>;
  /** `get` with consistency `eventual`. */
  getEventual(key: Bytes, options?: CallOptions): Promise<Uint8Array | undefined>;
  /** Lists the members of the cluster, as the node that answers knows them. */
  listMembers(options?: CallOptions): Promise<readonly MemberInfo[]>;
  /** Returns the id of the leader, or `undefined` while there is none. */
  getLeaderId(options?: CallOptions): Promise<NodeId | undefined>;
  /**
   * Reports the members now and after each change. `committedIndex` never goes back. If you are
   * slow, you get the newest state and not those in between. A connected client follows one node
   * and moves to another if that one is lost or outdated; an embedded client reports what its own
   * node has applied. A node that is cut off from the others has no news. Ends with the client. Use
   * one `for await` per stream.
   *
   * @throws EngineError `CLOSED` at once if the client is closed; from the loop
   *   `CLUSTER_UNAVAILABLE` if no node has answered for `timeoutMs`
   * @example
   * for await (const { members, learners } of client.watchMembership()) {
   *   console.log(`voters ${members}, learners ${learners}`);
   * }
   */
  watchMembership(
    options?: WatchMembershipOptions,
  ): AsyncIterableIterator<MembershipSnapshot, undefined>;
  /** Waits for the calls in progress and closes the client. You can call it again. */
  close(): Promise<void>;
}
