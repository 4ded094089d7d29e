import type { CallOptions, ReadOptions } from "../client-types.ts";
import type { KeySelection } from "../key-selection.ts";
import type { ClientSession } from "../sessions/client-session.ts";
import type { SessionOptions } from "../sessions/session-options.ts";
import type { Watch, WatchOptions } from "../watch-types.ts";
import type { GrantOptions, Lease, LeaseStatus, TimeToLiveOptions } from "./lease.ts";
import type { KeyRange, PagesOptions, RangeOptions } from "./range.ts";
import type { Txn } from "./txn.ts";

/** Operations beyond single keys: ranges, historical reads, transactions, leases and watches. */
export interface KvOperations {
  /**
   * Reads the selected keys with their revisions and leases, at the current or an earlier revision.
   *
   * @throws EngineError `COMPACTED` if the revision has been compacted, `INVALID_REQUEST` if it
   *   does not exist yet
   * @example
   * const { entries, count } = await client.range({ prefix: "config/" }, { limit: 10 });
   */
  range(selection: KeySelection, options?: RangeOptions): Promise<KeyRange>;
  /**
   * Reads a large range in pages of `limit` keys, or as many as fit in one response. All pages are
   * read at the same revision, unless `sameRevision` is `false`. Each page is a separate call with its
   * own timeout.
   *
   * @throws EngineError `COMPACTED` if later writes have pushed that revision out of the history
   * @example
   * for await (const { entries } of client.pages({ prefix: "user/" }, { limit: 500 })) {
   *   console.log(`read ${entries.length} keys`);
   * }
   */
  pages(selection: KeySelection, options?: PagesOptions): AsyncGenerator<KeyRange, undefined>;
  /**
   * Starts a transaction that compares keys and then writes. For a transaction that you write as a
   * function, use `transact`.
   */
  txn(): Txn;
  /** Deletes the selected keys atomically. Resolves to the number of keys deleted. */
  deleteRange(selection: KeySelection, options?: CallOptions): Promise<number>;
  /** Discards the history before `revision`. Older revisions can no longer be read or watched. */
  compact(revision: number, options?: CallOptions): Promise<void>;
  /**
   * Creates a lease with a TTL of `ttlMs` milliseconds. Keys attached to the lease are deleted when
   * it ends. The client renews it until you revoke it or close the client. If this call's outcome
   * is unknown, it may leave behind a lease that expires on its own.
   */
  grantLease(ttlMs: number, options?: GrantOptions): Promise<Lease>;
  /** Returns the status of the lease with this id, or `undefined` if it does not exist. */
  leaseTimeToLive(id: number, options?: TimeToLiveOptions): Promise<LeaseStatus | undefined>;
  /** Returns the ids of all leases. */
  leases(options?: ReadOptions): Promise<readonly number[]>;
  /**
   * Opens a session in which every write is applied exactly once. If a response is lost, the client
   * retries instead of rejecting with `OUTCOME_UNKNOWN`. The session stays open until you close it.
   * If this call's outcome is unknown, it may leave behind a session that expires on its own.
   *
   * @throws EngineError `INVALID_REQUEST`, `RATE_LIMITED` if the client already has 1,000 sessions,
   *   `CLUSTER_UNAVAILABLE`, or any other write error
   * @example
   * await using session = await client.openSession({ ttlMs: 30_000 });
   * const isMine = await session.compareAndSwap("seat/12", "free", "me"); // true once, or false
   */
  openSession(options?: SessionOptions): Promise<ClientSession>;
  /**
   * Yields every change to the selected keys, in order, whichever process makes it. Select one key,
   * a `{ prefix }` or a range. The watch starts now, or at `fromRevision`. A revision is a number
   * that grows with each write to the store.
   *
   * `break`, `signal` and closing the client end the watch.
   *
   * @throws EngineError `CLOSED`, `INVALID_REQUEST` or `RATE_LIMITED` at once. The loop throws
   *   later errors, such as `COMPACTED`; see `Watch`.
   * @example
   * for await (const { events } of client.watch({ prefix: "config/" }, { signal })) {
   *   for (const event of events) {
   *     if (event.kind === "put") console.log(asText(event.record).key, "has changed");
   *   }
   * }
   */
  watch(selection: KeySelection, options?: WatchOptions): Watch;
}
