import type { CallOptions, ReadOptions } from "../client-types.js";
import type { KeySelection } from "../key-selection.js";
import type { ClientSession } from "../sessions/client-session.js";
import type { SessionOptions } from "../sessions/session-options.js";
import type { Watch, WatchOptions } from "../watch-types.js";
import type { GrantOptions, Lease, LeaseStatus, TimeToLiveOptions } from "./lease.js";
import type { KeyRange, RangeOptions } from "./range.js";
import type { Txn } from "./txn.js";

/**
 * What the store can do beyond single keys: ranges, older revisions, transactions, leases and
 * watches.
 */
export interface KvOperations {
  /**
   * Reads the selected keys with their revisions and leases, as they are now or as of an older
   * revision.
   *
   * @throws EngineError `COMPACTED` if the revision is no longer kept, `INVALID_REQUEST` if it does
   *   not exist yet
   * @example
   * const { entries, count } = await client.range({ prefix: "config/" }, { limit: 10 });
   */
  range(selection: KeySelection, options?: RangeOptions): Promise<KeyRange>;
  /**
   * Reads a large range in pages of `limit` keys, or of as many as fit into an answer. All pages
   * show the same revision. Each page is a call with its own deadline.
   *
   * @example
   * for await (const { entries } of client.pages({ prefix: "user/" }, { limit: 500 })) index(entries);
   */
  pages(selection: KeySelection, options?: RangeOptions): AsyncGenerator<KeyRange, undefined>;
  /** Starts a transaction. */
  txn(): Txn;
  /** Deletes the selected keys at a single revision. Resolves to their number. */
  deleteRange(selection: KeySelection, options?: CallOptions): Promise<number>;
  /**
   * Discards the history before `revision`, which becomes the oldest revision that can be read and
   * watched.
   */
  compact(revision: number, options?: CallOptions): Promise<void>;
  /**
   * Creates a lease of `ttlMs` milliseconds. Keys that are put with it are deleted when it ends.
   * The client renews it until you revoke it or close the client. If the outcome of this call is
   * unknown, a lease may be left that ends by itself.
   */
  grantLease(ttlMs: number, options?: GrantOptions): Promise<Lease>;
  /** Returns the state of any lease, or `undefined` if it does not exist. */
  leaseTimeToLive(id: number, options?: TimeToLiveOptions): Promise<LeaseStatus | undefined>;
  /** The ids of all leases. */
  leases(options?: ReadOptions): Promise<readonly number[]>;
  /**
   * Opens a session, in which every write is applied exactly once: if an answer gets lost, the
   * client asks again instead of rejecting with `OUTCOME_UNKNOWN`. It stays open until you close
   * it. If the outcome of this call is unknown, a session may be left that ends by itself.
   *
   * @throws EngineError `INVALID_REQUEST`, `RATE_LIMITED` if the client has 1,000 sessions,
   *   `CLUSTER_UNAVAILABLE`, and whatever else a write rejects with
   * @example
   * await using session = await client.openSession({ ttlMs: 30_000 });
   * const isMine = await session.compareAndSwap("seat/12", "free", "me"); // true once, or false
   */
  openSession(options?: SessionOptions): Promise<ClientSession>;
  /**
   * Reports the changes of the selected keys, from now on or from an older revision on.
   *
   * @throws EngineError `CLOSED`, `INVALID_REQUEST` and `RATE_LIMITED` at once; later errors come
   *   from `Watch.next`
   * @example
   * for await (const { events } of client.watch({ prefix: "config/" }, { signal })) {
   *   for (const event of events) if (event.kind === "put") apply(event.record);
   * }
   */
  watch(selection: KeySelection, options?: WatchOptions): Watch;
}
