import type { MessagePort } from "node:worker_threads";
import { EngineError } from "../base/errors.ts";
import { silentLogger } from "../base/ports/logger.ts";
import type { AuthAdmin } from "../client/api/admin/auth-admin.ts";
import type { ClusterAdmin } from "../client/api/admin/cluster-admin.ts";
import { isObject, optional } from "../client/api/arguments/checks.ts";
import { declareCall } from "../client/api/arguments/declare-call.ts";
import { checkNoOptions, hasOptions, rejectOptions } from "../client/api/arguments/no-options.ts";
import { RecipeScope } from "../client/api/recipe-scope.ts";
import { traced } from "../client/api/traced.ts";
import { TestDate } from "../coordination/internal/test-date.ts";
import type { ForwardingClient } from "../member/node/clients/forwarding-client.ts";
import type { DriverMetrics } from "../member/node/driver/metrics/metrics.ts";
import type { LocalNode } from "../member/node/kv-node/local-node.ts";
import { membershipSource } from "../member/node/kv-node/membership-source.ts";
import { EmbeddedAdmin } from "../member/server/admin/embedded-admin.ts";
import { embeddedAuth } from "../member/server/admin/embedded-auth.ts";
import { readMemberClocks } from "../member/server/admin/member-clocks.ts";
import type { ControlPort, HostDuty } from "../member/server/control/control-calls.ts";
import { ControlServer } from "../member/server/control/control-server.ts";
import { EngineFailure } from "../member/server/engine-failure.ts";
import { type OpenLocalPort, openLocalPort } from "../member/server/local/open-local-port.ts";
import { InProcessStandby } from "../member/server/local/standby/in-process-standby.ts";
import { nodeClient } from "../member/server/node-client.ts";
import type { AdminServer } from "../member/server/observability/admin-server.ts";
import { guardedHooks } from "../member/server/observability/guarded-hooks.ts";
import { ProcessRef } from "../member/server/process-ref.ts";
import type { GrpcServer } from "../member/server/services/grpc-server.ts";
import {
  type EngineSettingsInput,
  type ResolvedSettings,
  resolveSettings,
  settingNames,
} from "../member/server/settings/options.ts";
import type { StartHooks } from "../member/server/settings/start-hooks.ts";
import { startKvNode, startMemoryNode } from "../member/server/start-kv-node.ts";
import type { StartedKvNode } from "../member/server/started-kv-node.ts";
import type { ThreadWelcome } from "../member/server/thread/thread-messages.ts";
import { ThreadServer, type ThreadServerSetup } from "../member/server/thread/thread-server.ts";
import { forbidBlocking, whileStarting } from "../platform/threads/file-calls.ts";
import type { NodeIdentity } from "../raft/ports/storage-engine.ts";
import { LOCK_NAME } from "../store/storage/directory/data-directory.ts";
import { nodeClock } from "../store/storage/node/node-clock.ts";
import type { DirectoryClaim } from "../store/storage/node/owned-directory.ts";
import { CustomEngine, type CustomEngineParts } from "./custom-engine.ts";
import { driverView, elected } from "./driver-view.ts";
import type { Engine } from "./engine.ts";
import { type DirectoryAccess, EngineHandle } from "./engine-handle.ts";
import { etcdLimitsOf, withEtcdDefaults } from "./etcd-limits.ts";
import { hashSettings } from "./host-settings.ts";
import { limitsOf } from "./limits-in-force.ts";
import {
  type AsEtcd,
  type EtcdPages,
  openAdminPort,
  openPort,
  type PortConfig,
  resolvePort,
} from "./node-port.ts";
import { skipTime } from "./skip-time.ts";
import { type StartArgument, startConfigOf } from "./start-config.ts";

/**
 * The data directory and the settings. Only `dataDir` is required. Besides the options below, it
 * takes every setting of {@link EngineSettings} except `address`.
 */
export interface EngineConfig extends Omit<EngineSettingsInput, "address">, PortConfig, StartHooks {
  /** The data directory, created if it does not exist. Only one engine can open it at a time. */
  readonly dataDir: string;
}

/** Internal settings for an engine that a `SharedEngine` or a CLI command starts. */
export interface ClaimingConfig extends EngineConfig {
  readonly claim?: DirectoryClaim;
  readonly asEtcd?: AsEtcd;
  /** Whether `listen` is a default that the user did not choose. */
  readonly hasDefaultAddress?: boolean;
  /** Called when this engine does not listen or take backups, and a process that would asks it to close. */
  readonly onHandOver?: () => void;
}

/**
 * An engine whose data directory belongs to this process. Most programs should use `SharedEngine`,
 * which any number of processes can start on the same directory.
 *
 * @example
 * await using engine = await EmbeddedEngine.start("./data");
 * await engine.waitReady({ timeoutMs: 5_000 });
 * const client = engine.client();
 * await client.put("config/rate", "100");
 */
export class EmbeddedEngine extends EngineHandle implements Engine {
  readonly #started: StartedKvNode;
  readonly #server: GrpcServer | undefined;
  readonly #adminServer: AdminServer | undefined;
  #localPort: OpenLocalPort | undefined;
  readonly #timeoutMs: number;
  readonly #failure = new EngineFailure();
  readonly #closeTimeoutMs: number;
  readonly #recipes: RecipeScope;
  readonly #standby: InProcessStandby;
  readonly #control: ControlServer;
  /** Only an engine in memory has one. */
  readonly #date: TestDate | undefined;
  #admin: ClusterAdmin | undefined;
  #auth: AuthAdmin | undefined;

  private constructor(
    started: StartedKvNode,
    ports: OpenPorts,
    { driver }: ResolvedSettings,
    given: object,
    onHandOver: (() => void) | undefined,
  ) {
    super(driverView(started.node.driver));
    this.#started = started;
    const logger = started.logger === silentLogger ? undefined : started.logger;
    const clusterState = () => this.clusterState;
    const memberClocks = () => readMemberClocks(started.node, started.security);
    this.#recipes = new RecipeScope(() => this.#newClient(), {
      logger,
      clusterState,
      memberClocks,
    });
    this.#standby = new InProcessStandby(started.node);
    const { clock } = started.node.driver.time;
    this.#date = started.directory === undefined ? TestDate.attach(clock) : undefined;
    this.#server = ports.server;
    this.#adminServer = ports.adminServer;
    this.#timeoutMs = driver.requestTimeoutMs;
    this.#closeTimeoutMs = driver.closeTimeoutMs;
    const settings = hashSettings(given);
    const status = () => ({
      identity: { nodeId: this.identity.nodeId, clusterId: this.identity.clusterId },
      leader: this.leaderInfo,
      awaitsVote: started.node.driver.readyLeader.awaitsVote,
      waitsFor: started.node.driver.waitsFor,
      membership: membershipSource(started.node.driver).current,
      address: this.address,
      adminAddress: this.adminAddress,
      limits: limitsOf(given),
      settings,
      hasBackups: started.backups !== undefined,
      readsRenewalFiles: started.directory !== undefined,
      marksAlone: started.directory !== undefined,
    });
    const handOver = (duty: HostDuty): boolean => {
      if ((duty === "listen" ? this.#server : started.backups) !== undefined) return true;
      onHandOver?.();
      return onHandOver !== undefined;
    };
    this.#control = new ControlServer(
      {
        admin: () => this.admin,
        auth: () => this.auth,
        metrics: () => this.metrics(),
        status,
        memberClocks,
        backUpBeforeExit: () =>
          started.backups?.unsavedIndex === undefined
            ? undefined
            : started.backups.beforeExit(this.#closeTimeoutMs),
        handOver,
      },
      nodeClock,
    );
    // Close the ports after a failure, so that the node does not appear healthy.
    void super.closed.then((error) => {
      this.#failure.report(error);
      return this.#closePorts();
    });
  }

  /**
   * Opens or creates the data directory, replays its log, and listens if an address is set.
   * Resolves when local reads are up to date. A single node then accepts writes; in a cluster, use
   * `waitReady` to wait for a leader. If it rejects, nothing is left open.
   *
   * @throws EngineError `DATA_DIR_LOCKED` if another engine has the directory open;
   *   `DATA_CORRUPTION`, with file and offset, if stored data is damaged; `VERSION_MISMATCH` if a
   *   newer version wrote the data; `STORAGE_PERMISSION_DENIED`, `DISK_FULL`, `STORAGE_IO_ERROR`;
   *   `INVALID_ADDRESS` if the port is in use or the address cannot be used; `INVALID_REQUEST`,
   *   listing every invalid setting, or if the directory does not fit the cluster settings
   * @example
   * // One of three members, each in its own process:
   * const initialCluster = "1=10.0.0.1:9081,2=10.0.0.2:9081,3=10.0.0.3:9081";
   * await using engine = await EmbeddedEngine.start({ dataDir: "./data", nodeId: 1, initialCluster });
   */
  static start(
    config: StartArgument<EngineConfig>,
    settings?: Omit<EngineConfig, "dataDir">,
  ): Promise<EmbeddedEngine> {
    const start = async () =>
      await EmbeddedEngine.#start(startConfigOf<EngineConfig>(config, settings));
    return traced(new ProcessRef().during(whileStarting(start)));
  }

  /**
   * Starts an empty engine that keeps everything in memory, for tests. It behaves like any other
   * single node, but touches no disk, and its data is gone when it closes.
   *
   * @throws EngineError `INVALID_REQUEST` for invalid settings, including `dataDir`, `join` and
   *   `initialCluster`
   * @example
   * await using engine = await EmbeddedEngine.startInMemory();
   * await engine.client().put("greeting", "hello");
   */
  static async startInMemory(
    settings: Omit<EngineConfig, "dataDir"> = {},
  ): Promise<EmbeddedEngine> {
    checkStartInMemory({ settings });
    const unfit = ["dataDir", "join", "initialCluster", "restoreIfEmpty"].find((name) => {
      return Reflect.get(settings ?? {}, name) !== undefined;
    });
    if (unfit !== undefined) {
      const why = "an in-memory engine is a single node without a directory";
      throw new EngineError("INVALID_REQUEST", `startInMemory: ${unfit} must not be set; ${why}`);
    }
    return await traced(new ProcessRef().during(EmbeddedEngine.#start({ ...settings })));
  }

  /** Without `dataDir`, the engine is in memory. */
  static async #start(given: Partial<ClaimingConfig>): Promise<EmbeddedEngine> {
    const { dataDir, signal, claim, asEtcd } = given;
    const { settings, etcd, listen, advertise, reachedAt } = nodeSettingsOf(given);
    const hooks = { logger: given.logger, onProgress: given.onProgress };
    const origin = given.hasDefaultAddress ? "default" : "configured";
    const { logger, onProgress } = guardedHooks(hooks);
    const surroundings = {
      logger,
      onProgress,
      signal,
      reachedAt,
      claim,
      listening: listen === undefined ? "none" : origin,
      ...asEtcd?.node,
    } as const;
    const started = await (dataDir === undefined
      ? startMemoryNode(settings, surroundings)
      : startKvNode(dataDir, settings, surroundings));
    if (dataDir !== undefined && (listen ?? given.adminListen) !== undefined)
      void started.node.driver.closed.then(forbidBlocking());
    let adminServer: AdminServer | undefined;
    try {
      const { snapshotBytesPerSecond, requestTimeoutMs } = settings.driver;
      const etcdPages: EtcdPages = {};
      const hasTls = settings.security.tlsCert !== "";
      // Open the admin port first: it reports progress while startup waits for the cluster.
      adminServer = await openAdminPort(started, { ...given, etcdPages }, hasTls, logger);
      const server =
        listen === undefined
          ? undefined
          : await openPort(
              started,
              listen,
              { advertise, etcd, etcdPages, asEtcd },
              logger,
              snapshotBytesPerSecond,
            );
      const engine = new EmbeddedEngine(
        started,
        { server, adminServer },
        settings,
        withEtcdDefaults(given),
        given.onHandOver,
      );
      if (started.node.isOnlyMember) await elected(engine, started.node.driver, signal);
      if (dataDir === undefined) return engine;
      engine.#localPort = await openLocalPort(dataDir, started, requestTimeoutMs, engine.control);
      return engine;
    } catch (error) {
      await adminServer?.close();
      await started.node.driver.close();
      throw error;
    }
  }

  /**
   * Starts an engine with your own storage or state machine, as a cluster of one node.
   *
   * @example
   * const storage = nodeFileStorage("./data"); // or new MemoryStorage()
   * const engine = await EmbeddedEngine.startCustom({ storage, stateMachine: new Counter() });
   * await engine.waitReady();
   * const total = await engine.propose(Uint8Array.of(1));
   */
  static startCustom<Result>(parts: CustomEngineParts<Result>): Promise<CustomEngine<Result>> {
    return CustomEngine.start(parts);
  }

  /**
   * Returns a client that works on any node and forwards calls to the leader when necessary.
   * Clients are cheap and need not be closed. Closing one does not close the engine.
   */
  client(...extra: []): ForwardingClient {
    checkNoOptions("client", extra);
    return this.#recipes.bind(this.#newClient());
  }

  /**
   * Moves the date of this in-memory engine forward by `ms` milliseconds, for tests. Jobs and
   * schedules that are then due start at once. `Date`, other engines, remote clients, TTLs, leases
   * and timeouts are not affected.
   *
   * Handlers that wait for nothing but the engine get to finish, both before and after the skip.
   * A delay that begins after the skip counts from the new date, so skip once for each retry.
   *
   * @throws EngineError `INVALID_REQUEST` if `ms` is negative, or the engine is not from
   *   `startInMemory`
   * @example
   * const { id } = await mails.add({ to: "ann" }, { delayMs: 86_400_000 });
   * await engine.skipTime(86_400_000);
   * await mails.result(id);
   */
  skipTime(ms: number, ...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("skipTime", extra);
    return skipTime(this.#date, this.#started.node.store, ms);
  }

  /** Runs the admin, auth and metrics calls of other threads and processes. @internal */
  readonly control: ControlPort = (request, signal) => this.#control.call(request, signal);

  /** @internal */
  override get directoryAccess(): DirectoryAccess | undefined {
    if (this.#started.directory === undefined) return undefined;
    const { path, system } = this.#started.directory;
    return { path, system, lockDirectory: `${path}/${LOCK_NAME}` };
  }

  /** @internal */
  override get hasPeers(): boolean {
    return !this.#started.node.isOnlyMember;
  }

  #newClient(): ForwardingClient {
    const { node, security } = this.#started;
    const client = nodeClient(node, security, this.#timeoutMs);
    client.standby = this.#standby;
    // A member forwards its writes to the leader without a session.
    client.writesExactlyOnce = this.#server === undefined && node.isOnlyMember;
    return this.#failure.bind(client);
  }

  /**
   * Manages the cluster: its members, its leader, and backups. It works on every kind of node, for
   * as long as the engine is open.
   *
   * @example
   * await engine.admin.addMember({ id: 4, address: "10.0.0.4:9081" });
   */
  get admin(): ClusterAdmin {
    const { node, security } = this.#started;
    this.#admin ??= keptAlive(
      new EmbeddedAdmin(node, node.driver, security, this.#timeoutMs),
      this.keepAlive,
    );
    return this.#admin;
  }

  /**
   * Manages users and roles. This program and its embedded clients always have full access; remote
   * callers must authenticate once authentication is enabled.
   *
   * @example
   * await engine.auth.addUser("root", { password });
   * await engine.auth.grantRole("root", "root");
   * await engine.auth.enable();
   */
  get auth(): AuthAdmin {
    const { node, attempts, security } = this.#started;
    const auth = (): AuthAdmin => embeddedAuth(node, attempts, security, this.#timeoutMs);
    this.#auth ??= keptAlive(auth(), this.keepAlive);
    return this.#auth;
  }

  /** The node and cluster IDs, which are fixed when the data directory is created. */
  override get identity(): NodeIdentity {
    return this.#started.node.identity;
  }

  /** Returns the engine's counters since startup and its current queue lengths. */
  metrics(...extra: []): DriverMetrics {
    checkNoOptions("metrics", extra);
    return this.#started.node.driver.metrics();
  }

  /** The `host:port` that the engine listens on, or `undefined` if it is not listening. */
  get address(): string | undefined {
    return this.#server?.address;
  }

  /** The `host:port` of the admin HTTP port, or `undefined` if `adminListen` is not set. */
  get adminAddress(): string | undefined {
    return this.#adminServer?.address;
  }

  /**
   * The node's low-level interface for servers, which takes bytes and returns views of the state.
   */
  get localNode(): LocalNode {
    return this.#started.node;
  }

  /**
   * The path of the socket that holds the data directory's lock.
   * @internal
   */
  get lockSocket(): string | undefined {
    return this.#started.directory?.monitor?.lockSocket;
  }

  /**
   * Serves clients in another thread of this process until the engine stops.
   * @internal
   */
  serveThread(
    port: MessagePort,
    options: Pick<ThreadServerSetup, "localReads" | "progressMs">,
  ): ThreadWelcome {
    const { node, lease } = this.#started;
    const close = (): void => void this.close();
    const client = this.client();
    return new ThreadServer({ node, lease, client, port, close, control: this.control, ...options })
      .welcome;
  }

  /**
   * Resolves once the engine stops, with the error that stopped it, if any. For example,
   * `DATA_DIR_LOST` is reported within two seconds of the directory being deleted or moved. Never
   * rejects, and does not keep the process alive.
   */
  override get closed(): Promise<Error | undefined> {
    return super.closed.then(async (error) => {
      await this.#closePorts();
      return error;
    });
  }

  /**
   * Stops the recipes that use this engine (see `Engine.close`), uploads the last writes to
   * `backupTo`, transfers leadership, gives in-flight calls up to `closeTimeoutMs` to finish, closes
   * the port and releases the data directory.
   * Later calls reject with `CLOSED`. Safe to call more than once. Never rejects;
   * `closed` reports any error.
   */
  async close(...extra: []): Promise<void> {
    checkNoOptions("close", extra);
    const stopping = this.#recipes.stop(nodeClock, this.#closeTimeoutMs);
    if (stopping !== undefined) await stopping;
    const { backups } = this.#started;
    if (backups !== undefined) await backups.close(this.#closeTimeoutMs);
    await Promise.all([this.#admin?.close(), this.#auth?.close()]);
    if (this.#server !== undefined) await this.#drainClients(this.#server);
    // Close the socket before releasing the directory. Clients reconnect to the next host.
    await this.#localPort?.close(this.state === "running");
    await this.keepAlive.during(this.#started.node.driver.close());
    await this.#closePorts();
  }

  /** Sends clients to other members, and finishes their calls while the engine still runs. */
  async #drainClients(server: GrpcServer): Promise<void> {
    // Hand over first: the next leader must still be able to connect to this node.
    await this.#started.node.driver.resign();
    await server.drainClients(Math.min(drainClientsMsMax, this.#closeTimeoutMs));
  }

  async #closePorts(): Promise<void> {
    await Promise.all([
      this.#control.close(),
      this.#server?.close(),
      this.#adminServer?.close(),
      this.#localPort?.close(false),
    ]);
  }
}

/** Validates the settings of the node, and separates them from the engine's own. */
export function nodeSettingsOf(given: Partial<ClaimingConfig>) {
  const limits = withoutOwnSettings(withEtcdDefaults(given));
  const { nodeId, address, ...port } = resolvePort(given);
  const etcd = etcdLimitsOf(given);
  return {
    ...port,
    etcd,
    settings: resolveSettings({ ...limits, nodeId, address }),
  };
}

/** Throws if a setting is unknown, for a start that may not get to use its settings. */
export function checkSettingNames(given: Partial<ClaimingConfig>): void {
  const isUnknown = ([name, value]: [string, unknown]) =>
    value !== undefined && !settingNames.includes(name);
  // This names all the mistakes at once.
  if (Object.entries(withoutOwnSettings(given)).some(isUnknown)) nodeSettingsOf(given);
}

function withoutOwnSettings(given: Partial<ClaimingConfig>) {
  const {
    dataDir: _dataDir,
    logger: _logger,
    onProgress: _onProgress,
    signal: _signal,
    listen: _listen,
    advertise: _advertise,
    adminListen: _adminListen,
    console: _console,
    etcd: _etcd,
    etcdTxnOpsMax: _etcdTxnOpsMax,
    etcdRequestBytesMax: _etcdRequestBytesMax,
    claim: _claim,
    asEtcd: _asEtcd,
    hasDefaultAddress: _hasDefaultAddress,
    onHandOver: _onHandOver,
    ...limits
  } = given;
  return limits;
}

/** Calls that take longer get the rest of their time while the engine closes. */
const drainClientsMsMax = 2_000;

const checkStartInMemory = declareCall("startInMemory", { settings: optional(isObject) });

interface OpenPorts {
  readonly server: GrpcServer | undefined;
  readonly adminServer: AdminServer | undefined;
}

type Call = (...args: unknown[]) => unknown;

/**
 * Wraps `target` so that its pending calls and streams keep the process alive. The node's own
 * timers and files do not, so a program that awaits only such a call would otherwise exit.
 */
function keptAlive<T extends object>(target: T, keepAlive: ProcessRef): T {
  const kept = new Map<unknown, Call>();
  const proxy: T = new Proxy(target, {
    get(_, name) {
      const value: unknown = Reflect.get(target, name, target);
      if (typeof value !== "function") return value;
      let call = kept.get(value);
      if (call === undefined) {
        call = (...args) => {
          const result: unknown = Reflect.apply(value, target, args);
          // A stream returns itself as its iterator, so return the proxy instead.
          return result === target ? proxy : during(result, keepAlive, args);
        };
        kept.set(value, call);
      }
      return call;
    },
  });
  return proxy;
}

function during(result: unknown, keepAlive: ProcessRef, args: readonly unknown[]): unknown {
  if (result instanceof Promise) return traced(keepAlive.during(result), Object(args.at(-1)));
  const isStream = typeof result === "object" && result !== null && Symbol.asyncIterator in result;
  return isStream ? keptAlive(result, keepAlive) : result;
}
