import type { AuthAdmin } from "../client/api/admin/auth-admin.ts";
import type { ClusterAdmin } from "../client/api/admin/cluster-admin.ts";
import type { LeaderInfo, MembershipSnapshot } from "../client/api/client-types.ts";
import type { EngineClient } from "../client/api/engine-client.ts";
import type { NodeState } from "../member/node/driver/lifecycle.ts";
import type { DriverMetrics } from "../member/node/driver/metrics/metrics.ts";
import type { NodeIdentity } from "../raft/ports/storage-engine.ts";
import type { WaitReadyOptions } from "./wait-ready.ts";

/**
 * The interface of `SharedEngine`, `EmbeddedEngine` and `ThreadedEngine`. Code that takes an
 * `Engine` behaves the same with each of them, in whichever process or thread the node runs.
 *
 * @example
 * function startApp(engine: Engine) {
 *   process.on("SIGTERM", () => engine.close());
 *   return runAsLeader(engine.client(), "reports", ({ signal }) => writeReports({ signal }));
 * }
 */
export interface Engine extends AsyncDisposable {
  /**
   * Returns a client, which reads and writes keys. Pass it to `queue`, `records`, `withLock` and
   * the other functions that take a client.
   *
   * Clients are cheap and need not be closed, so you can call this for every request. Closing a
   * client ends only that client's watches, leases and locks.
   */
  client(): EngineClient;
  /** Takes backups, reports and frees disk space, and manages the members of a cluster. */
  readonly admin: ClusterAdmin;
  /**
   * Manages users and roles. This program always has full access. Remote callers must authenticate
   * once authentication is enabled.
   */
  readonly auth: AuthAdmin;
  /**
   * Returns the node's counters since it started and its current queue lengths. Await the result:
   * only an `EmbeddedEngine` returns it synchronously.
   */
  metrics(): DriverMetrics | Promise<DriverMetrics>;
  /** The node and cluster IDs, which are fixed when the data directory is created. */
  readonly identity: Pick<NodeIdentity, "nodeId" | "clusterId">;
  /** The `host:port` that the node listens on, or `undefined` if it is not listening. */
  readonly address: string | undefined;
  /** The `host:port` of the admin HTTP port, or `undefined` if `adminListen` is not set. */
  readonly adminAddress: string | undefined;
  /**
   * The Raft leader as known to the node, or `undefined` if it knows of none. A guest of a
   * `SharedEngine` learns of a change up to half a second late, and knows of no leader while there
   * is no host.
   */
  readonly leaderInfo: LeaderInfo | undefined;
  /**
   * Whether the node is the Raft leader. This may have changed by the time you act on it. All
   * processes that share a directory get the same answer, so use `runAsLeader` to pick one process.
   */
  readonly isLeader: boolean;
  /**
   * Resolves when the cluster has a leader. A single node does not need this call.
   *
   * On a node that replaces a lost member, it also waits until the node can vote. Do not restart
   * any other node until then.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` if the engine stops
   * @example
   * const { leaderId, term } = await engine.waitReady({ timeoutMs: 5_000 });
   */
  waitReady(options?: WaitReadyOptions): Promise<LeaderInfo>;
  /**
   * Yields the current Raft leader, then each change. `undefined` means that there is no leader. A
   * slow reader gets only the latest state. Ends when the engine closes.
   *
   * @example
   * for await (const leader of engine.leaderChangeNotifier()) {
   *   console.log(leader === undefined ? "no leader" : `node ${leader.leaderId} leads`);
   * }
   */
  leaderChangeNotifier(): AsyncIterableIterator<LeaderInfo | undefined>;
  /**
   * Yields the current members of the cluster, then each change. A slow reader gets only the latest
   * state. Ends when the engine closes.
   */
  watchMembership(): AsyncIterableIterator<MembershipSnapshot>;
  /** `running` until the engine starts to close or fails. */
  readonly state: NodeState;
  /**
   * Resolves once the engine stops, with the error that stopped it, if any. For example, it
   * resolves with `DATA_DIR_LOST` within two seconds after the data directory is deleted or moved.
   * It never rejects, and does not keep the process alive.
   */
  readonly closed: Promise<Error | undefined>;
  /**
   * Stops the work that uses this engine, waits for that work to end, and then closes the engine.
   * The wait lasts up to `closeTimeoutMs`, which is 5 seconds by default.
   *
   * - The signals of locks, leaders, schedules and registrations abort at once. Your function can
   *   still use the client until it returns.
   * - Workers take no new jobs. Running jobs get 3.5 seconds by default; see `Queue.work`.
   * - The process that has the files open uploads the last writes to `backupTo`, and finishes the
   *   calls in flight. With a `SharedEngine`, another process then takes over. In a cluster, a
   *   leader first transfers its leadership.
   *
   * Later calls reject with `CLOSED`. You may call `close` more than once. It never rejects;
   * `closed` reports any error. `await using` calls it for you.
   */
  close(): Promise<void>;
  /** An alias of `close`. */
  stop(): Promise<void>;
}
