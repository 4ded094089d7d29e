import { resolve } from "node:path";
import { checkNoOptions, hasOptions, rejectOptions } from "../client/api/arguments/no-options.ts";
import type { MembershipSnapshot } from "../client/api/client-types.ts";
import { ENGINE_DEFAULTS } from "../member/server/settings/options.ts";
import { EmbeddedEngine, type EngineConfig } from "./embedded-engine.ts";
import { type StartArgument, startConfigOf } from "./start-config.ts";

/**
 * The settings of an `EmbeddedEngine`, with a numeric `nodeId`. A standalone engine always listens.
 */
export interface StandaloneConfig extends Omit<EngineConfig, "nodeId" | "backupKey"> {
  readonly backupKey?: string | undefined;
  readonly nodeId?: number | undefined;
}

/**
 * An engine that serves clients over gRPC, on `127.0.0.1:9081` by default. Use it to run a server
 * from your own code instead of with `d-engine start`. Other programs reach it with `connect`.
 *
 * @example
 * await using server = await StandaloneEngine.start({ dataDir: "./data", listen: "127.0.0.1:9081" });
 * console.log(`listening on ${server.address}`);
 */
export class StandaloneEngine implements AsyncDisposable {
  /** The underlying engine, for use in this process. */
  readonly engine: EmbeddedEngine;
  /** The absolute path of the data directory. */
  readonly dataDir: string;
  /** The `host:port` that the engine listens on. */
  readonly address: string;

  private constructor(engine: EmbeddedEngine, address: string, dataDir: string) {
    this.engine = engine;
    this.address = address;
    this.dataDir = dataDir;
  }

  /** Starts the engine and listens. Fails like `EmbeddedEngine.start`, leaving nothing open. */
  static async start(given: StartArgument<EngineConfig>, ...extra: []): Promise<StandaloneEngine> {
    checkNoOptions("start", extra);
    const config: EngineConfig = startConfigOf<EngineConfig>(given);
    const alone = config.listen === undefined && config.initialCluster === undefined;
    const hasDefaultAddress = config.advertise === undefined;
    const listening = alone
      ? { ...config, listen: ENGINE_DEFAULTS.address, hasDefaultAddress }
      : config;
    const engine = await EmbeddedEngine.start(listening);
    return new StandaloneEngine(engine, engine.address ?? "", resolve(config.dataDir));
  }

  /** Serves until `signal` aborts, then closes. Rejects if the node fails to start or crashes. */
  static async run(
    config: EngineConfig & { readonly signal: AbortSignal },
    ...extra: []
  ): Promise<void> {
    checkNoOptions("run", extra);
    const { signal } = config;
    const server = await StandaloneEngine.start(config);
    const close = (): void => void server.close();
    signal.addEventListener("abort", close, { once: true });
    if (signal.aborted) close();
    const error = await server.closed;
    signal.removeEventListener("abort", close);
    if (error !== undefined) throw error;
  }

  /** Resolves after shutdown, with the error that stopped the node, if any. Never rejects. */
  get closed(): Promise<Error | undefined> {
    return this.engine.closed;
  }

  /** Yields the current members, then each change. See `EmbeddedEngine.watchMembership`. */
  watchMembership(...extra: []): AsyncIterableIterator<MembershipSnapshot> {
    checkNoOptions("watchMembership", extra);
    return this.engine.watchMembership();
  }

  /** Transfers leadership, lets in-flight calls finish, and closes. Idempotent; never rejects. */
  close(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("close", extra);
    return this.engine.close();
  }

  /** An alias of `close`. */
  stop(...extra: []): Promise<void> {
    if (hasOptions(extra)) return rejectOptions("stop", extra);
    return this.close();
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
