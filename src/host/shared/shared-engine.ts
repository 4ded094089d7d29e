import { randomUUID } from "node:crypto";
import type { EngineError } from "../../base/errors.ts";
import {
  checkNoOptions,
  hasOptions,
  rejectOptions,
} from "../../client/api/arguments/no-options.ts";
import { Changes } from "../../client/api/changes.ts";
import type { LeaderInfo, MembershipSnapshot } from "../../client/api/client-types.ts";
import type { EngineClient } from "../../client/api/engine-client.ts";
import type { AbstractKvClient } from "../../client/api/kv/abstract-kv-client.ts";
import { RecipeScope } from "../../client/api/recipe-scope.ts";
import { traced } from "../../client/api/traced.ts";
import type { NodeState } from "../../member/node/driver/lifecycle.ts";
import { acrossTakeover } from "../../member/server/local/across-takeover.ts";
import { guardedLogger } from "../../member/server/observability/guarded-hooks.ts";
import { ENGINE_DEFAULTS } from "../../member/server/settings/options.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import { checkSettingNames, type EngineConfig } from "../embedded-engine.ts";
import type { Engine } from "../engine.ts";
import type { DirectoryAccess } from "../engine-handle.ts";
import { EngineProxy, memberClocksOf } from "../engine-proxy.ts";
import { explainLimit, limitsOf } from "../limits-in-force.ts";
import { type StartArgument, startConfigOf } from "../start-config.ts";
import type { WaitReadyOptions } from "../wait-ready.ts";
import { ClusterStop } from "./cluster-stop.ts";
import { engineSettingsOf } from "./engine-settings.ts";
import type { HostElection } from "./host-election.ts";
import type { HostInfo } from "./host-source.ts";
import type { HostStatus } from "./host-status.ts";
import { type DirectoryUse, useDirectory } from "./process-directories.ts";

/** The settings of an `EmbeddedEngine`, plus options for sharing the directory. */
export interface SharedConfig extends EngineConfig {
  /**
   * Whether this process may become the host. With `false`, `start` fails unless another process
   * has the directory open. That suits a short-lived process, because no other process has to take
   * over when it exits. Leave it `true` in a script that must work while the application is down.
   * @defaultValue true
   */
  readonly mayHost?: boolean;
  /**
   * Whether the engine runs in its own thread when this process hosts it, so that other processes
   * and machines don't wait while this one is busy. If you leave it out and no thread can be started, as in
   * a bundle, the engine runs on your thread and warns.
   * @defaultValue true with `listen`, `initialCluster` or `join`, otherwise false
   */
  readonly inThread?: boolean;
  /**
   * With `inThread`, whether the host's own thread caches the keys that it reads, for faster
   * gets; see `ThreadedConfig`. It has no effect on guests, or without `inThread`.
   * @defaultValue true
   */
  readonly localReads?: boolean;
  /**
   * Whether writes that were in flight when the host or the leader died are resent. Each write is
   * still applied exactly once. With `false`, such a write rejects with `OUTCOME_UNKNOWN`.
   * @defaultValue true
   */
  readonly exactlyOnce?: boolean;
}

/**
 * An engine that any number of processes on one machine can start on the same data directory. Start
 * with this engine, even if you have a single process.
 *
 * One of the processes is the host, which opens the files. The others are guests, which reach the
 * host through a socket in the directory. When the host exits or crashes, a guest takes over. Calls
 * wait meanwhile, watches resume where they left off, and leases, locks and sessions are kept.
 */
export class SharedEngine extends EngineProxy implements Engine {
  readonly #election: HostElection;
  readonly #status: HostStatus;
  readonly #recipes: RecipeScope;
  readonly #config: SharedConfig;
  readonly #leave: DirectoryUse["leave"];
  #closed: Promise<void> | undefined;
  #hasLeft = false;

  private constructor({ election, status, leave }: DirectoryUse, config: SharedConfig) {
    super(status);
    this.#election = election;
    this.#status = status;
    this.#leave = leave;
    this.#config = config;
    const given = election.config.logger ?? config.logger;
    const logger = given && guardedLogger(given);
    const clusterState = () => this.clusterState;
    this.#recipes = new RecipeScope(() => this.#newClient(), {
      engine: election,
      logger,
      clusterState,
      memberClocks: () => memberClocksOf(this.control),
    });
  }

  /**
   * Opens the data directory, and creates it if it does not exist. Resolves when the engine can
   * serve calls. Call this in every process of your application.
   *
   * A second call in the same process shares the engine of the first call, and keeps the settings
   * of the first call. So a development server can reload your modules safely.
   *
   * @example
   * await using engine = await SharedEngine.start("./data", { closeTimeoutMs: 30_000 });
   * await engine.client().put("greeting", "hello");
   * @param config The data directory as a path or a `file:` URL, or an object with `dataDir` and
   *   the settings.
   * @param settings The settings, if `config` is a path or a URL. Names that end in `Ms` take
   *   milliseconds.
   * @throws EngineError `INVALID_REQUEST` if a setting is invalid; `DATA_DIR_LOCKED` if the host
   *   is suspended, stays blocked for ten minutes or is on another machine;
   *   `STORAGE_PERMISSION_DENIED` if the host runs as another user. A process that becomes the host
   *   can also get the errors of `EmbeddedEngine.start`, such as `DATA_CORRUPTION` and `DISK_FULL`.
   */
  static async start(
    config: StartArgument<SharedConfig>,
    settings?: Omit<SharedConfig, "dataDir">,
  ): Promise<SharedEngine> {
    const given = startConfigOf<SharedConfig>(config, settings);
    checkSettingNames(engineSettingsOf(given));
    return new SharedEngine(await traced(useDirectory(given), given), given);
  }

  /**
   * Returns a client that works as long as the engine is open, no matter which process is the host.
   * When the host changes, calls wait, watches resume where they left off, and leases, locks and
   * sessions are kept. Clients are cheap, share one connection and need not be closed.
   */
  client(...extra: []): EngineClient {
    checkNoOptions("client", extra);
    return this.#recipes.bind(this.#newClient());
  }

  /** @internal */
  override get directoryAccess(): DirectoryAccess | undefined {
    const { directory } = this.#election;
    if (directory === undefined) return undefined;
    const { ref, lockDirectory, system } = directory;
    return { path: ref.realPath, lockDirectory, system };
  }

  /** @internal */
  override get hasPeers(): boolean {
    return this.#election.engine?.hasPeers ?? super.hasPeers;
  }

  #newClient(): AbstractKvClient {
    return this.#election.client(this.#explain);
  }

  readonly #explain = (given: EngineError): EngineError => {
    const error = this.#election.explain(given);
    const { host } = this;
    if (host === undefined) return error;
    const whose = host.isSelf
      ? "the first start() in this process"
      : `the host (process ${host.pid})`;
    return explainLimit(error, limitsOf(this.#config), this.#status.current.limits, whose);
  };

  /** Yields the current members, then each change, across hosts. Ends when the engine closes. */
  override watchMembership(...extra: []): AsyncIterableIterator<MembershipSnapshot> {
    checkNoOptions("watchMembership", extra);
    if (this.#election.isClosed) return super.watchMembership();
    // The host's status is polled, but its socket reports each change at once.
    return this.#newClient().watchMembership({ timeoutMs: Number.POSITIVE_INFINITY });
  }

  /** `running` until `close` is called in this process, or the data directory is lost. */
  override get state(): NodeState {
    if (super.state === "failed") return "failed";
    if (this.#hasLeft) return "closed";
    return this.#closed === undefined ? "running" : "closing";
  }

  /**
   * Resolves when there is a leader. See `EmbeddedEngine.waitReady`.
   *
   * @throws EngineError `CLUSTER_UNAVAILABLE` after `timeoutMs`, `CLOSED` if the engine stops
   */
  override waitReady(options?: WaitReadyOptions): Promise<LeaderInfo> {
    const wait = () => this.#election.engine?.waitReady(options) ?? super.waitReady(options);
    return acrossTakeover(wait, options, this.#election.pausedUntilMs);
  }

  /**
   * The process that currently hosts the engine, or `undefined` if there is none. After a takeover,
   * it names the new host as soon as that has served a client's read or write.
   */
  get host(): HostInfo | undefined {
    return this.#election.host.current;
  }

  /** Yields the current host, then each change. Ends when the engine closes. */
  hostChanges(...extra: []): AsyncIterableIterator<HostInfo | undefined> {
    checkNoOptions("hostChanges", extra);
    return new Changes(this.#election.host, { keepAlive: this.keepAlive });
  }

  /**
   * Stops the recipes that use this engine (see `Engine.close`) and closes it in this process. A
   * host first finishes in-flight calls, then another process takes over. A member of a cluster stays
   * while other machines that are stopping finish their jobs, within `closeTimeoutMs`. Safe to call
   * more than once. Never rejects.
   */
  close(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("close", extra);
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    const { closeTimeoutMs = ENGINE_DEFAULTS.closeTimeoutMs } = this.#config;
    const stop = this.clusterState === "led" ? this.#clusterStop(closeTimeoutMs) : undefined;
    const stopping = this.#recipes.stop(nodeClock, closeTimeoutMs);
    if (stopping !== undefined) await (stop?.during(stopping) ?? stopping);
    await this.#leave(() => (this.#election.engine === undefined ? undefined : stop?.stay()));
    this.#hasLeft = true;
  }

  #clusterStop(closeTimeoutMs: number): ClusterStop {
    return new ClusterStop({
      client: this.#newClient(),
      clock: nodeClock,
      logger: this.#election.logger,
      nodeId: this.identity.nodeId,
      name: randomUUID(),
      closeTimeoutMs,
      voters: () => (this.#election.engine ?? this).voters,
      hasLeader: () => this.leaderInfo !== undefined,
    });
  }
}
