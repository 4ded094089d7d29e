import { resolve } from "node:path";
import { MessageChannel } from "node:worker_threads";
import type { AuthAdmin, ClusterAdmin, LeaderInfo, MembershipSnapshot } from "@d-engine/client";
import {
  type ChangeSource,
  Changes,
  RecipeScope,
  traced,
  withCaller,
} from "@d-engine/client/internal";
import { EngineError, type NodeIdentity } from "@d-engine/core";
import {
  type DriverMetrics,
  ENGINE_DEFAULTS,
  guardedLogger,
  type NodeState,
  nodeClock,
  ProcessRef,
  ThreadClient,
  ThreadLink,
} from "@d-engine/server";
import {
  adminOver,
  atExit,
  authOver,
  type ControlPort,
  DirectoryStandby,
  EngineFailure,
  LOCK_NAME,
  removeHolderSync,
} from "@d-engine/server/internal";
import type { EngineConfig } from "../embedded-engine.js";
import type { Engine } from "../engine.js";
import { isAlone } from "../shared/host-status.js";
import { type StartArgument, startConfigOf } from "../start-config.js";
import { type WaitReadyOptions, waitReady } from "../wait-ready.js";
import { EngineThread } from "./engine-thread.js";
import type { StartedWorker } from "./worker-messages.js";

/** The settings of an `EmbeddedEngine`, except for `onProgress`. */
export interface ThreadedConfig extends Omit<EngineConfig, "onProgress"> {
  /**
   * Whether your thread keeps a copy of all keys and values, so that `get` can skip the round trip
   * to the engine. This applies to `eventual` reads, and to `lease` reads while this node is the
   * leader of a multi-node cluster. The copy has every write that your thread knows of, and its
   * reads do not appear in the metrics. While it is more than 8 MiB behind, reads go to the engine.
   * @defaultValue true
   */
  readonly localReads?: boolean;
}

/**
 * An `EmbeddedEngine` in its own thread, for programs that can be busy for longer than an election
 * timeout. The node keeps working, and keeps its leadership, while your code computes. Each call
 * costs a message to that thread and back.
 *
 * If the thread fails, your process continues: `closed` resolves with the error, writes in flight
 * reject with `OUTCOME_UNKNOWN`, and other calls with `CLOSED`.
 *
 * @example
 * await using engine = await ThreadedEngine.start("./data");
 * await engine.waitReady({ timeoutMs: 5_000 });
 * const client = engine.client();
 * await client.put("config/rate", "100");
 */
export class ThreadedEngine implements Engine {
  readonly #started: StartedWorker;
  readonly #link: ThreadLink;
  readonly #keepAlive = new ProcessRef();
  readonly #leaseEnd = new EngineFailure();
  /** Resolves when the thread has exited, to the error that ended it, if any. Never rejects. */
  readonly closed: Promise<Error | undefined>;
  /** Runs admin, auth and metrics calls in the engine's thread. @internal */
  readonly control: ControlPort = (request, signal) =>
    this.#link.call({ kind: "control", ...request }, { signal });
  /** Manages the cluster: its members, its leader, and backups. See `EmbeddedEngine.admin`. */
  readonly admin: ClusterAdmin = adminOver(this.control);
  /** Manages users and roles. See `EmbeddedEngine.auth`. */
  readonly auth: AuthAdmin = authOver(this.control);
  readonly #recipes = new RecipeScope(() => this.#newClient());
  readonly #standby: DirectoryStandby;
  readonly #closeTimeoutMs: number;
  #state: NodeState = "running";
  #failure: Error | undefined;

  private constructor(
    thread: EngineThread,
    started: StartedWorker,
    link: ThreadLink,
    { dataDir, closeTimeoutMs = ENGINE_DEFAULTS.closeTimeoutMs }: ThreadedConfig,
  ) {
    this.#closeTimeoutMs = closeTimeoutMs;
    const membership = link.statusSource((status) => status.membership);
    this.#standby = new DirectoryStandby({
      lockDirectory: resolve(dataDir, LOCK_NAME),
      isHonored: () => isAlone({ membership: membership.current }),
      // The engine's thread serves other processes even while this one is blocked.
      isLoneHost: () => false,
    });
    this.#started = started;
    this.#link = link;
    const { lockSocket } = started;
    const cancelExit =
      lockSocket === undefined ? undefined : atExit(() => removeHolderSync(lockSocket));
    this.closed = thread.ended.then((failure) => {
      cancelExit?.();
      this.#failure = failure;
      this.#state = failure === undefined ? "closed" : "failed";
      link.end(failure);
      this.#leaseEnd.report(failure);
      return failure;
    });
  }

  /**
   * Starts an engine in a new worker thread. The settings are copied to the thread, so they must be
   * plain values, except for `logger` and `backupCredentials`, which are called in your thread.
   *
   * @throws EngineError the same errors as `EmbeddedEngine.start`, and `INVALID_REQUEST` if the
   *   settings cannot be cloned
   */
  static async start(
    config: StartArgument<ThreadedConfig>,
    beside?: Omit<ThreadedConfig, "dataDir">,
  ): Promise<ThreadedEngine> {
    const given = startConfigOf<ThreadedConfig>(config, beside);
    const { logger, signal, localReads = true, ...settings } = given;
    signal?.throwIfAborted();
    const { port1, port2 } = new MessageChannel();
    const thread = new EngineThread(
      { config: settings, localReads, port: port2 },
      logger && guardedLogger(logger),
    );
    const onAbort = (): void => thread.terminate();
    signal?.addEventListener("abort", onAbort, { once: true });
    const started = await thread.started;
    signal?.removeEventListener("abort", onAbort);
    if (started !== undefined) {
      return new ThreadedEngine(thread, started, new ThreadLink(port1, started.welcome), given);
    }
    port1.close();
    const failure = await thread.ended;
    signal?.throwIfAborted();
    throw withCaller(
      failure ?? new EngineError("CLOSED", "the engine's thread exited during startup"),
    );
  }

  /** Returns a client. Clients are cheap and need not be closed. See `Engine.client`. */
  client(): ThreadClient {
    return this.#recipes.bind(this.#newClient());
  }

  /** Fetches the engine's counters since startup and its current queue lengths. */
  async metrics(): Promise<DriverMetrics> {
    return (await traced(this.control({ method: "metrics", args: [] }))) as DriverMetrics;
  }

  #newClient(): ThreadClient {
    const client = new ThreadClient(this.#link);
    client.standby = this.#standby;
    return this.#leaseEnd.bind(client);
  }

  /** `running` until `close` is called, the disk fails, or an error ends the thread. */
  get state(): NodeState {
    return this.#state;
  }

  /** The node and cluster IDs, which are fixed when the data directory is created. */
  get identity(): NodeIdentity {
    return this.#started.identity;
  }

  /** The `host:port` that the engine listens on, or `undefined` if it is not listening. */
  get address(): string | undefined {
    return this.#started.address;
  }

  /** The `host:port` of the admin HTTP port, or `undefined` if `adminListen` is not set. */
  get adminAddress(): string | undefined {
    return this.#started.adminAddress;
  }

  /** The current leader as known to this thread, or `undefined` if it knows of none. */
  get leaderInfo(): LeaderInfo | undefined {
    return this.leaderChanges.current;
  }

  /** Whether this node is the leader. This may have changed by the time you act on it. */
  get isLeader(): boolean {
    return this.leaderInfo?.leaderId === this.identity.nodeId;
  }

  /**
   * Resolves when there is a leader. See `EmbeddedEngine.waitReady`.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` if the engine stops
   */
  waitReady(options?: WaitReadyOptions): Promise<LeaderInfo> {
    const vote = this.#link.statusSource(({ awaitsVote }) => awaitsVote === true);
    const ready = this.#link.statusSource(({ leader, awaitsVote }) =>
      awaitsVote ? undefined : leader,
    );
    return waitReady(ready, () => this.#failure, options, { awaitsVote: () => vote.current });
  }

  /** Yields the current leader, then each change. See `EmbeddedEngine.leaderChangeNotifier`. */
  leaderChangeNotifier(): AsyncIterableIterator<LeaderInfo | undefined> {
    return new Changes(this.leaderChanges, { keepAlive: this.#keepAlive });
  }

  /** Yields the current members, then each change. See `EmbeddedEngine.watchMembership`. */
  watchMembership(): AsyncIterableIterator<MembershipSnapshot> {
    const source = this.#link.statusSource(({ membership }) => membership);
    return new Changes(source, { keepAlive: this.#keepAlive });
  }

  /** Closes the engine like `EmbeddedEngine.close`, and ends its thread. */
  async close(): Promise<void> {
    const stopping = this.#recipes.stop(nodeClock, this.#closeTimeoutMs);
    if (stopping !== undefined) await stopping;
    if (this.#state === "running") {
      this.#state = "closing";
      this.#link.close();
    }
    await this.#keepAlive.during(this.closed);
  }

  /** An alias of `close`. */
  stop(): Promise<void> {
    return this.close();
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @internal */
  get leaderChanges(): ChangeSource<LeaderInfo | undefined> {
    return this.#link.statusSource(({ leader }) => leader);
  }
}
