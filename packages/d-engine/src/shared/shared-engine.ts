import type {
  AuthAdmin,
  ClusterAdmin,
  EngineClient,
  LeaderInfo,
  MembershipSnapshot,
} from "@d-engine/client";
import { type AbstractKvClient, Changes, RecipeScope, traced } from "@d-engine/client/internal";
import { EngineError, type Term } from "@d-engine/core";
import {
  type DriverMetrics,
  ENGINE_DEFAULTS,
  type NodeState,
  nodeClock,
  ProcessRef,
} from "@d-engine/server";
import { adminOver, authOver } from "@d-engine/server/internal";
import type { EngineConfig } from "../embedded-engine.js";
import type { Engine } from "../engine.js";
import { explainLimit, limitsOf } from "../limits-in-force.js";
import { type StartArgument, startConfigOf } from "../start-config.js";
import type { WaitReadyOptions } from "../wait-ready.js";
import type { HostElection } from "./host-election.js";
import type { HostInfo } from "./host-source.js";
import type { HostStatus } from "./host-status.js";
import { type DirectoryUse, useDirectory } from "./process-directories.js";

/** The settings of an `EmbeddedEngine`, plus options for sharing the directory. */
export interface SharedConfig extends EngineConfig {
  /**
   * Whether this process may host the engine. Turning it off in a short-lived process spares the
   * others a takeover when it exits, but `start` then fails while no other process has the
   * directory open. Leave it on in scripts that must work while the application is down.
   * @defaultValue true
   */
  readonly mayHost?: boolean;
  /**
   * Whether the engine runs in its own thread when this process hosts it, so that other processes
   * don't wait while this one is busy.
   * @defaultValue false
   */
  readonly inThread?: boolean;
  /**
   * With `inThread`, whether the host's own thread keeps a copy of all keys and values for faster
   * reads; see `ThreadedConfig`. It has no effect on guests, or without `inThread`.
   * @defaultValue true
   */
  readonly localReads?: boolean;
  /**
   * Whether processes other than the host write through an exactly-once session, so that no write
   * has an unknown outcome when the host dies.
   * @defaultValue true
   */
  readonly exactlyOnce?: boolean;
}

/**
 * An engine that several processes on one machine use through the same directory. One process hosts
 * it, and the others reach it through a socket in the directory. When the host exits or crashes,
 * another process takes over. This is the engine to start with, even for a single process.
 *
 * @example
 * // The same line in every process:
 * await using engine = await SharedEngine.start("./data");
 * await engine.client().put("greeting", "hello");
 */
export class SharedEngine implements Engine {
  /** Manages the cluster: its members, its leader, and backups. The host runs the calls. */
  readonly admin: ClusterAdmin;
  /** Manages users and roles, with full access. The host runs the calls. */
  readonly auth: AuthAdmin;
  readonly #election: HostElection;
  readonly #status: HostStatus;
  readonly #recipes: RecipeScope;
  readonly #config: SharedConfig;
  readonly #keepAlive = new ProcessRef();
  readonly #leave: () => Promise<void>;
  #closed: Promise<void> | undefined;
  #hasLeft = false;

  private constructor({ election, status, leave }: DirectoryUse, config: SharedConfig) {
    this.#election = election;
    this.#status = status;
    this.#leave = leave;
    this.#config = config;
    this.#recipes = new RecipeScope(() => this.#newClient(), election);
    this.admin = adminOver(status.control);
    this.auth = authOver(status.control);
  }

  /**
   * Opens the directory and resolves when calls can be served, whichever process hosts the engine.
   * Repeated calls in one process, as when a development server reloads modules, share one engine
   * with the settings of the first call.
   *
   * @param config the data directory as a path or `file:` URL, or an object with the directory and the settings
   * @param settings the settings, if `config` is a path
   * @throws EngineError the same errors as `EmbeddedEngine.start` if this process must host the
   *   engine and cannot; `DATA_DIR_LOCKED` if the host is unresponsive or on another machine;
   *   `STORAGE_PERMISSION_DENIED` if the host runs as another user
   */
  static async start(
    config: StartArgument<SharedConfig>,
    settings?: Omit<SharedConfig, "dataDir">,
  ): Promise<SharedEngine> {
    const given = startConfigOf<SharedConfig>(config, settings);
    return new SharedEngine(await traced(useDirectory(given), given), given);
  }

  /**
   * Returns a client that works as long as the engine is open, no matter which process is the host.
   * When the host changes, calls wait, watches resume where they left off, and leases, locks and
   * sessions are kept. Clients are cheap, share one connection and need not be closed.
   */
  client(): EngineClient {
    return this.#recipes.bind(this.#newClient());
  }

  #newClient(): AbstractKvClient {
    return this.#election.client(this.#explain);
  }

  readonly #explain = (error: EngineError): EngineError => {
    const { host } = this;
    if (host === undefined) return error;
    const whose = host.isSelf
      ? "the first start() in this process"
      : `the host (process ${host.pid})`;
    return explainLimit(error, limitsOf(this.#config), this.#status.last.limits, whose);
  };

  /** Fetches the node's counters since the current host started it, and its queue lengths. */
  async metrics(): Promise<DriverMetrics> {
    return (await traced(this.#status.control({ method: "metrics", args: [] }))) as DriverMetrics;
  }

  /** The node and cluster IDs, which are fixed when the data directory is created. */
  get identity(): Engine["identity"] {
    return this.#status.last.identity;
  }

  /** The `host:port` that the host listens on, or `undefined` if it is not listening. */
  get address(): string | undefined {
    return this.#status.last.address;
  }

  /** The `host:port` of the host's admin HTTP port, or `undefined` if it has none. */
  get adminAddress(): string | undefined {
    return this.#status.last.adminAddress;
  }

  /**
   * The Raft leader as known to the node, or `undefined` if it knows of none or no process is the
   * host. In a cluster, a guest learns of a change up to half a second late.
   */
  get leaderInfo(): LeaderInfo | undefined {
    return this.#status.leader.current;
  }

  /**
   * Whether the node is the Raft leader. All processes get the same answer: use `runAsLeader` to
   * pick one, and `host` to see which one runs the node.
   */
  get isLeader(): boolean {
    return this.leaderInfo?.leaderId === this.identity.nodeId;
  }

  /** Yields the current Raft leader, then each change. Ends when the engine closes. */
  leaderChangeNotifier(): AsyncIterableIterator<LeaderInfo | undefined> {
    return new Changes(this.#status.leader, { keepAlive: this.#keepAlive });
  }

  /** Yields the current members, then each change, across hosts. Ends when the engine closes. */
  watchMembership(): AsyncIterableIterator<MembershipSnapshot> {
    if (!this.#election.isClosed) {
      return this.#newClient().watchMembership({ timeoutMs: Number.POSITIVE_INFINITY });
    }
    const { membership: current } = this.#status.last;
    return new Changes({ current, ended: true, subscribe: () => () => undefined });
  }

  /** `running` until `close` is called in this process, or the data directory is lost. */
  get state(): NodeState {
    if (this.#election.failure !== undefined) return "failed";
    if (this.#hasLeft) return "closed";
    return this.#closed === undefined ? "running" : "closing";
  }

  /**
   * Resolves when there is a leader.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` if the engine stops
   */
  async waitReady(options: WaitReadyOptions = {}): Promise<LeaderInfo> {
    const { engine, link } = this.#election;
    if (engine !== undefined) return await engine.waitReady(options);
    const { timeoutMs = 30_000, signal } = options;
    const client = link.client(timeoutMs);
    const admin = link.admin();
    try {
      const bounds = { timeoutMs, ...(signal && { signal }) };
      await this.#keepAlive.during(client.refresh(bounds));
      const { leaderId, term } = await admin.status(bounds);
      if (leaderId !== undefined) return { leaderId, term: term as Term };
      throw new EngineError("CLUSTER_UNAVAILABLE", "the leader changed; call waitReady again");
    } finally {
      await Promise.all([client.close(), admin[Symbol.asyncDispose]()]);
    }
  }

  /** The process that currently hosts the engine, or `undefined` if there is none. */
  get host(): HostInfo | undefined {
    return this.#election.host.current;
  }

  /** Yields the current host, then each change. Ends when the engine closes. */
  hostChanges(): AsyncIterableIterator<HostInfo | undefined> {
    return new Changes(this.#election.host, { keepAlive: this.#keepAlive });
  }

  /**
   * Resolves when the engine closes in this process, with the error that stopped it, if any. For
   * example, `DATA_DIR_LOST` is reported within two seconds of the directory being deleted or
   * moved. Never rejects.
   */
  get closed(): Promise<Error | undefined> {
    return this.#election.closed;
  }

  /**
   * Stops the recipes that use this engine (see `Engine.close`) and closes it in this process. A
   * host first finishes in-flight calls, then another process takes over. Safe to call more than
   * once. Never rejects.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    const { closeTimeoutMs = ENGINE_DEFAULTS.closeTimeoutMs } = this.#config;
    const stopping = this.#recipes.stop(nodeClock, closeTimeoutMs);
    if (stopping !== undefined) await stopping;
    await this.#leave();
    this.#hasLeft = true;
  }

  /** An alias of `close`. */
  stop(): Promise<void> {
    return this.close();
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
