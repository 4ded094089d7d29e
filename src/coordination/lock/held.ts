import type { Bytes, CallOptions, PutResult } from "../../client/api/client-types.ts";
import type { PutOptions } from "../../client/api/engine-client.ts";
import type { HeldTxn } from "./held-txn.ts";

/**
 * Something that this process holds, such as a lock. The hold ends when the process releases it, is
 * frozen for too long, or cannot reach the cluster to renew it.
 *
 * The holder considers the hold lost after 90% of the TTL on its own clock, and the cluster hands
 * it to another process only after the full TTL. So as long as this process runs normally, `signal`
 * aborts in time. A frozen process finds out as soon as it resumes: `signal` aborts, `assertHeld`
 * throws, and writes through this object fail without being sent.
 *
 * An operator can also break a hold, with `d-engine locks release` or by deleting its key. The next
 * process then starts at once, and `signal` aborts within two seconds.
 *
 * Timeouts cannot recall requests that were already sent to other systems. Send `token` with each
 * request, and have the receiver reject any token lower than the highest it has seen. `put`,
 * `delete` and `txn` do this for you when writing to the store.
 */
export interface Held {
  readonly name: string;
  /** The fencing token, which is higher than that of any previous holder of this name. */
  readonly token: number;
  /** Aborts when the hold ends, with `LOCK_LOST` or with the reason of the caller's signal. */
  readonly signal: AbortSignal;
  /** Whether the hold is guaranteed to be valid right now, unless an operator has just broken it. */
  readonly isHeld: boolean;
  /**
   * Throws `LOCK_LOST` unless the hold is guaranteed to be valid right now. Works even before
   * `signal` has had a chance to abort.
   */
  assertHeld(): void;
  /** Sets a key, or rejects with `LOCK_LOST` if the hold has ended when the write is applied. */
  put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult>;
  /** Deletes a key and resolves to whether it existed. Rejects with `LOCK_LOST` like `put`. */
  delete(key: Bytes, options?: CallOptions): Promise<boolean>;
  /**
   * Starts a transaction that takes effect only if the hold is still valid when the transaction is
   * applied.
   *
   * @example
   * await lock.txn().then({ kind: "put", key: "balance", value: "70" }).commit();
   */
  txn(): HeldTxn;
}

/** A lock that this process holds. */
export interface Lock extends Held, AsyncDisposable {
  /**
   * Releases the lock and resolves when the next process can acquire it. If the response is lost,
   * retries until the underlying lease expires. Never rejects.
   */
  release(): Promise<void>;
}
