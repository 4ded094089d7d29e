import type { MessagePort } from "node:worker_threads";
import type { AuthAdmin, ClusterAdmin } from "@d-engine/client";
import {
  type AdminServer,
  EmbeddedAdmin,
  type EngineSettingsInput,
  embeddedAuth,
  type ForwardingClient,
  type GrpcServer,
  guardedHooks,
  type LocalNode,
  nodeClient,
  type OpenLocalPort,
  openLocalPort,
  ProcessRef,
  resolveSettings,
  type StartedKvNode,
  type StartHooks,
  startKvNode,
  ThreadServer,
  type ThreadServerSetup,
  type ThreadWelcome,
  type WriteOutcome,
} from "@d-engine/server";
import { type DirectoryClaim, EngineFailure } from "@d-engine/server/internal";
import { CustomEngine, type CustomEngineParts } from "./custom-engine.js";
import { EngineHandle } from "./engine-handle.js";
import { ETCD_LIMITS, openAdminPort, openPort, type PortConfig, resolvePort } from "./node-port.js";
import { startConfigOf } from "./start-config.js";

/** The data directory and the settings. Only `dataDir` is required. */
export interface EngineConfig extends Omit<EngineSettingsInput, "address">, PortConfig, StartHooks {
  /** The data directory, created if it does not exist. Only one engine can open it at a time. */
  readonly dataDir: string;
}

/** Internal settings for an engine that a `SharedEngine` or a CLI command starts. */
export interface ClaimingConfig extends EngineConfig {
  readonly claim?: DirectoryClaim;
  /** The number of in-memory copies of the store: 2 if another thread mirrors it. */
  readonly storeCopies?: number;
}

/**
 * A durable key-value engine inside this process, with all of its data in one directory. Use
 * `SharedEngine` if several processes should open the same directory.
 *
 * @example
 * await using engine = await EmbeddedEngine.start("./data");
 * await engine.waitReady({ timeoutMs: 5_000 });
 * const client = engine.client();
 * await client.put("config/rate", "100");
 */
export class EmbeddedEngine extends EngineHandle<WriteOutcome> {
  readonly #started: StartedKvNode;
  readonly #server: GrpcServer | undefined;
  readonly #adminServer: AdminServer | undefined;
  #localPort: OpenLocalPort | undefined;
  readonly #timeoutMs: number;
  readonly #failure = new EngineFailure();
  #admin: ClusterAdmin | undefined;
  #auth: AuthAdmin | undefined;

  private constructor(started: StartedKvNode, ports: OpenPorts, timeoutMs: number) {
    super(started.node.driver);
    this.#started = started;
    this.#server = ports.server;
    this.#adminServer = ports.adminServer;
    this.#timeoutMs = timeoutMs;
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
   *   listing every invalid setting
   * @example
   * // One of three members, each in its own process:
   * const initialCluster = "1=10.0.0.1:9081,2=10.0.0.2:9081,3=10.0.0.3:9081";
   * await using engine = await EmbeddedEngine.start({ dataDir: "./data", nodeId: 1, initialCluster });
   */
  static start(
    config: string | EngineConfig,
    settings?: Omit<EngineConfig, "dataDir">,
  ): Promise<EmbeddedEngine> {
    return new ProcessRef().during(EmbeddedEngine.#start(config, settings));
  }

  static async #start(
    config: string | EngineConfig,
    settingsBeside: Omit<EngineConfig, "dataDir"> | undefined,
  ): Promise<EmbeddedEngine> {
    const given: ClaimingConfig = startConfigOf(config, settingsBeside);
    const {
      dataDir,
      logger: givenLogger,
      onProgress: givenOnProgress,
      signal,
      listen: _,
      advertise: _advertise,
      adminListen: _adminListen,
      console: _console,
      etcd = false,
      claim,
      storeCopies,
      ...rest
    } = given;
    const { nodeId, listen, address, advertise, reachedAt } = resolvePort(given);
    const limits = etcd ? withLimits(rest) : rest;
    const settings = resolveSettings({ ...limits, nodeId, address });
    const hooks = { logger: givenLogger, onProgress: givenOnProgress };
    const { logger, onProgress } = guardedHooks(hooks);
    const surroundings = { logger, onProgress, signal, reachedAt, claim, storeCopies };
    const started = await startKvNode(dataDir, settings, surroundings);
    let adminServer: AdminServer | undefined;
    try {
      const { snapshotBytesPerSecond, requestTimeoutMs } = settings.driver;
      // Open the admin port first: it reports progress while startup waits for the cluster.
      adminServer = await openAdminPort(started, given, settings.security.tlsCert !== "", logger);
      const server =
        listen === undefined
          ? undefined
          : await openPort(started, listen, { advertise, etcd }, logger, snapshotBytesPerSecond);
      const engine = new EmbeddedEngine(started, { server, adminServer }, requestTimeoutMs);
      if (started.node.isOnlyMember) await engine.elected(settings.raft.electionTimeoutMs);
      engine.#localPort = await openLocalPort(dataDir, started, requestTimeoutMs);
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
   * const engine = await EmbeddedEngine.startCustom({ storage, stateMachine: new Counter() });
   * await engine.waitReady();
   * const total = await engine.propose(Uint8Array.of(1));
   */
  static startCustom<Result>(parts: CustomEngineParts<Result>): Promise<CustomEngine<Result>> {
    return CustomEngine.start(parts);
  }

  /**
   * Returns a client that works on any node and forwards calls to the leader when necessary.
   * Closing it does not close the engine.
   */
  client(): ForwardingClient {
    const { node, security } = this.#started;
    return this.#failure.bind(nodeClient(node, security, this.#timeoutMs));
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
   * Serves clients in another thread of this process until the engine stops. @internal
   * @internal
   */
  serveThread(
    port: MessagePort,
    options: Pick<ThreadServerSetup, "localReads" | "progressMs">,
  ): ThreadWelcome {
    const { node, lease } = this.#started;
    const close = (): void => void this.close();
    const client = this.client();
    return new ThreadServer({ node, lease, client, port, close, ...options }).welcome;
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
   * Transfers leadership, gives in-flight calls up to `closeTimeoutMs` to finish, closes the port
   * and releases the data directory. Later calls reject with `CLOSED`. Safe to call more than once.
   * Never rejects; `closed` reports any error.
   */
  override async close(): Promise<void> {
    await this.#admin?.close();
    // Close the socket before releasing the directory. Clients reconnect to the next host.
    await this.#localPort?.close(this.state === "running");
    await super.close();
    await this.#closePorts();
  }

  async #closePorts(): Promise<void> {
    await Promise.all([
      this.#server?.close(),
      this.#adminServer?.close(),
      this.#localPort?.close(false),
    ]);
  }
}

/** Fills in unset limits with the defaults that etcd clients expect. */
function withLimits<Settings extends object>(settings: Settings): Settings {
  const given = Object.entries(settings).filter(([, value]) => value !== undefined);
  return { ...ETCD_LIMITS, ...Object.fromEntries(given) } as Settings;
}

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
          return result === target ? proxy : during(result, keepAlive);
        };
        kept.set(value, call);
      }
      return call;
    },
  });
  return proxy;
}

function during(result: unknown, keepAlive: ProcessRef): unknown {
  if (result instanceof Promise) return keepAlive.during(result);
  const isStream = typeof result === "object" && result !== null && Symbol.asyncIterator in result;
  return isStream ? keptAlive(result, keepAlive) : result;
}
