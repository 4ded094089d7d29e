import type {
  AuthAdmin,
  ClusterAdmin,
  EngineClient,
  LeaderInfo,
  MembershipSnapshot,
} from "@d-engine/client";
import type { NodeIdentity } from "@d-engine/core";
import type { DriverMetrics, NodeState } from "@d-engine/server";
import type { WaitReadyOptions } from "./wait-ready.js";

/**
 * The interface of `SharedEngine`, `EmbeddedEngine` and `ThreadedEngine`. Code that takes an
 * `Engine` behaves the same with each of them, in whichever process or thread the node runs.
 *
 * @example
 * function startApp(engine: Engine) {
 *   process.on("SIGTERM", () => engine.close());
 *   return runAsLeader(engine.client(), "mailer", sendMail);
 * }
 */
export interface Engine extends AsyncDisposable {
  /**
   * Returns a client. Clients are cheap, share one connection and need not be closed, so you can
   * call this for every request. Closing one ends only its own watches, leases and locks.
   */
  client(): EngineClient;
  /** Manages the cluster's members, its leader and backups. */
  readonly admin: ClusterAdmin;
  /** Manages users and roles. This program always has full access. */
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
  /** The Raft leader as known to the node, or `undefined` if it knows of none. */
  readonly leaderInfo: LeaderInfo | undefined;
  /**
   * Whether the node is the Raft leader. All processes that share a directory get the same answer,
   * so use `runAsLeader` to pick one process.
   */
  readonly isLeader: boolean;
  /**
   * Resolves when there is a Raft leader.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` if the engine stops
   */
  waitReady(options?: WaitReadyOptions): Promise<LeaderInfo>;
  /** Yields the current Raft leader, then each change. Ends when the engine closes. */
  leaderChangeNotifier(): AsyncIterableIterator<LeaderInfo | undefined>;
  /** Yields the current members, then each change. Ends when the engine closes. */
  watchMembership(): AsyncIterableIterator<MembershipSnapshot>;
  /** `running` until the engine starts to close or fails. */
  readonly state: NodeState;
  /** Resolves once the engine stops, with the error that stopped it, if any. Never rejects. */
  readonly closed: Promise<Error | undefined>;
  /**
   * Stops the locks, leaders, schedules and registrations that use this engine, waits up to
   * `closeTimeoutMs` (5,000 by default) for their running work, and then closes the engine. The
   * work's signal aborts at once, and its calls succeed until it returns. Job workers stop
   * claiming, and abort their jobs only near the end of that time. Safe to call more than once.
   * Never rejects.
   */
  close(): Promise<void>;
  /** An alias of `close`. */
  stop(): Promise<void>;
}
