import { resolve } from "node:path";
import { MessageChannel } from "node:worker_threads";
import { EngineError } from "../../base/errors.ts";
import { checkNoOptions } from "../../client/api/arguments/no-options.ts";
import { RecipeScope } from "../../client/api/recipe-scope.ts";
import { withCaller } from "../../client/api/traced.ts";
import { EngineFailure } from "../../member/server/engine-failure.ts";
import { DirectoryStandby } from "../../member/server/local/standby/directory-standby.ts";
import { guardedHooks, guardedLogger } from "../../member/server/observability/guarded-hooks.ts";
import { ENGINE_DEFAULTS } from "../../member/server/settings/options.ts";
import { ThreadClient } from "../../member/server/thread/thread-client.ts";
import { ThreadLink } from "../../member/server/thread/thread-link.ts";
import type { NodeIdentity } from "../../raft/ports/storage-engine.ts";
import { LOCK_NAME } from "../../store/storage/directory/data-directory.ts";
import { localSystem } from "../../store/storage/node/local-system.ts";
import { nodeClock } from "../../store/storage/node/node-clock.ts";
import type { EngineConfig } from "../embedded-engine.ts";
import type { Engine } from "../engine.ts";
import type { DirectoryAccess } from "../engine-handle.ts";
import { EngineProxy, memberClocksOf } from "../engine-proxy.ts";
import { isAlone } from "../shared/host-status.ts";
import { type StartArgument, startConfigOf } from "../start-config.ts";
import { EngineThread } from "./engine-thread.ts";
import { ThreadView } from "./thread-view.ts";

/** The settings of an `EmbeddedEngine`, and one for the thread. */
export interface ThreadedConfig extends EngineConfig {
  /**
   * Whether your thread caches up to 16 MiB of the keys that it reads, so that a repeated `get` can
   * skip the round trip to the engine. This applies to `eventual` reads, and to `lease` reads while
   * this node is the leader of a multi-node cluster. The cache reflects every write that your thread
   * knows of, and the reads that it serves do not appear in the metrics.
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
export class ThreadedEngine extends EngineProxy implements Engine {
  readonly #thread: ThreadView;
  readonly #leaseEnd = new EngineFailure();
  readonly #recipes: RecipeScope;
  readonly #standby: DirectoryStandby;
  readonly #closeTimeoutMs: number;
  readonly #path: string;

  private constructor(thread: ThreadView, config: ThreadedConfig) {
    super(thread);
    this.#thread = thread;
    const logger = config.logger && guardedLogger(config.logger);
    const clusterState = () => this.clusterState;
    this.#recipes = new RecipeScope(() => this.#newClient(), {
      logger,
      clusterState,
      memberClocks: () => memberClocksOf(this.control),
    });
    this.#path = resolve(config.dataDir);
    this.#closeTimeoutMs = config.closeTimeoutMs ?? ENGINE_DEFAULTS.closeTimeoutMs;
    this.#standby = new DirectoryStandby({
      lockDirectory: resolve(config.dataDir, LOCK_NAME),
      isHonored: () => isAlone({ membership: thread.membership.current }),
      isRelayed: () => this.hasPeers,
      // The engine's thread serves other processes even while this one is blocked.
    });
    void thread.closed.then((failure) => this.#leaseEnd.report(failure));
    if (config.backupTo) this.#backUpAtExit();
  }

  /** The engine's thread cannot see that the program has run out of work. */
  #backUpAtExit(): void {
    // An engine that cannot do this any more has logged why.
    const backUp = () =>
      void this.control({ method: "backUpBeforeExit", args: [] }).catch(() => undefined);
    process.once("beforeExit", backUp);
    void this.#thread.closed.then(() => process.off("beforeExit", backUp));
  }

  /**
   * Starts an engine in a new worker thread. The settings are copied to the thread, so they must be
   * plain values, except for `logger`, `onProgress` and `backupCredentials`, which are called in your thread.
   *
   * @throws EngineError the same errors as `EmbeddedEngine.start`, and `INVALID_REQUEST` if the
   *   settings cannot be cloned
   */
  static async start(
    config: StartArgument<ThreadedConfig>,
    beside?: Omit<ThreadedConfig, "dataDir">,
  ): Promise<ThreadedEngine> {
    const given = startConfigOf<ThreadedConfig>(config, beside);
    const { logger, onProgress, signal, localReads = true, ...settings } = given;
    signal?.throwIfAborted();
    const { port1, port2 } = new MessageChannel();
    const thread = new EngineThread(
      { config: settings, localReads, port: port2 },
      guardedHooks({ logger, onProgress }),
    );
    const onAbort = (): void => thread.terminate();
    signal?.addEventListener("abort", onAbort, { once: true });
    const started = await thread.started;
    signal?.removeEventListener("abort", onAbort);
    if (started !== undefined) {
      const link = new ThreadLink(port1, started.welcome);
      return new ThreadedEngine(new ThreadView(thread.ended, started, link), given);
    }
    port1.close();
    const failure = await thread.ended;
    signal?.throwIfAborted();
    throw withCaller(
      failure ?? new EngineError("CLOSED", "the engine's thread exited during startup"),
    );
  }

  /** Returns a client. Clients are cheap and need not be closed. See `Engine.client`. */
  client(...extra: []): ThreadClient {
    checkNoOptions("client", extra);
    return this.#recipes.bind(this.#newClient());
  }

  /** @internal */
  override get directoryAccess(): DirectoryAccess {
    return { path: this.#path, lockDirectory: resolve(this.#path, LOCK_NAME), system: localSystem };
  }

  #newClient(): ThreadClient {
    const client = new ThreadClient(this.#thread.link);
    client.standby = this.#standby;
    return this.#leaseEnd.bind(client);
  }

  /** The node and cluster IDs, which are fixed when the data directory is created. */
  override get identity(): NodeIdentity {
    return this.#thread.identity;
  }

  /** Closes the engine like `EmbeddedEngine.close`, and ends its thread. */
  async close(...extra: []): Promise<void> {
    checkNoOptions("close", extra);
    const stopping = this.#recipes.stop(nodeClock, this.#closeTimeoutMs);
    if (stopping !== undefined) await stopping;
    this.#thread.close();
    await this.keepAlive.during(this.closed);
  }
}
